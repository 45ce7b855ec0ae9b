"""Compares the throughput of `rehearsal up` builds, alternating between them. kcat writes 100-byte
records with acks=all to three replicas and reads them back; kazoo sends pipelined requests."""

import argparse
import os
import statistics
import subprocess
import time

from kazoo.client import KazooClient

from cluster import DEFAULT_BINARY, Cluster


def measure(binary, records):
    figures = {}

    def timed(name, count, work):
        began = time.monotonic()
        work()
        figures[name] = count / (time.monotonic() - began)

    def kcat(*words, lines=0):
        command = ["kcat", "-q", "-b", cluster.bootstrap, "-t", "load", *words]
        data = (b"x" * 100 + b"\n") * lines
        return lambda: subprocess.run(command, input=data, stdout=subprocess.DEVNULL, check=True)

    def pipelined(send):
        return lambda: [reply.get() for reply in [send() for _ in range(few)]]

    few = records // 200
    with Cluster(binary, "--topic", "load:3") as cluster:
        timed("records/s written", records, kcat("-P", lines=records))
        unthrottled = ["-Xqueued.min.messages=10000000", "-Xqueued.max.messages.kbytes=2000000"]
        timed("records/s read", records, kcat("-C", f"-c{records}", *unthrottled))
        timed("records/s, one per request", few, kcat("-P", "-Xbatch.num.messages=1", lines=few))
        zk = KazooClient(cluster.connect)
        zk.start()
        timed("ZooKeeper writes/s", few, pipelined(lambda: zk.set_async("/", b"x")))
        timed("ZooKeeper reads/s", few, pipelined(lambda: zk.get_async("/")))
        zk.stop()
        before = os.times()
        cluster.stop()
        figures["CPU ms of the cluster"] = 1000 * (sum(os.times()[2:4]) - sum(before[2:4]))
    return figures


parser = argparse.ArgumentParser(prog="tests/clients/run throughput", description=__doc__)
parser.add_argument("binaries", nargs="*", default=[DEFAULT_BINARY])
parser.add_argument("--records", type=int, default=1_000_000)
parser.add_argument("--rounds", type=int, default=3)
args = parser.parse_args()
os.environ["RUST_LOG"] = "warn"
rounds = [[measure(binary, args.records) for binary in args.binaries] for _ in range(args.rounds)]
for binary, runs in zip(args.binaries, zip(*rounds)):
    print(f"{binary}: median (least to most)")
    for name in runs[0]:
        values = sorted(run[name] for run in runs)
        print(f"{statistics.median(values):12,.0f}  {name} ({values[0]:,.0f} to {values[-1]:,.0f})")
