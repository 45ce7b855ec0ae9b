"""Tests `rehearsal up` with real clients, and compares the results with RESULTS.md."""

import argparse
import contextlib
import difflib
import faulthandler
import json
import multiprocessing
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

import kazoo

import checks
from cluster import DEFAULT_BINARY, Cluster, Violation
from drivers import libraries, programs
from flows import Flows

HERE = Path(__file__).resolve().parent
LOGS = HERE.parents[1] / "target/clients/logs"
CLIENTS = {
    "java": programs.Java,
    "confluent-kafka": libraries.ConfluentKafka,
    "kcat": programs.Kcat,
    "kafka-python": libraries.KafkaPython,
    "aiokafka": libraries.Aiokafka,
    "kafkajs": programs.Kafkajs,
}
# Only `--kraft` runs these. `-848` stands for `group.protocol=consumer`.
MORE_CLIENTS = {
    "java-4": programs.Java4,
    "franz-go": programs.FranzGo,
    "sarama": programs.Sarama,
    "java-4-848": programs.Java4ConsumerProtocol,
    "confluent-kafka-848": libraries.ConfluentKafkaConsumerProtocol,
    "franz-go-848": programs.FranzGoConsumerProtocol,
}
ALL_CLIENTS = CLIENTS | MORE_CLIENTS
JOBS = [*CLIENTS, "restarts", "cluster", "tools", "settings", "zookeeper", "kazoo", "kraft"]
KRAFT_JOBS = [*ALL_CLIENTS, "restarts", "cluster", "tools", "settings", "streams"]
FLOWS = [flow + suffix for suffix in ("", "-killed") for flow in Flows.TITLES]
# A job retries failed tests on a new cluster, except after a `Violation`.
ATTEMPTS = 3
# A job fails if it reports no result for this many seconds.
SILENCE_SECONDS = 120
VIOLATED = 10


def outcomes_file(job):
    return LOGS / f"{job}.jsonl"


def outcomes(job):
    """The last outcome of each test."""
    return dict(map(json.loads, outcomes_file(job).read_text().splitlines()))


def run_test(job, name, test):
    if outcomes(job).get(name) == "passed":
        return
    print(f"== {name}")
    faulthandler.dump_traceback_later(SILENCE_SECONDS - 5)
    began, outcome = time.monotonic(), "failed"
    try:
        test()
        outcome = "passed"
    finally:
        print(f"== {name} {outcome} after {time.monotonic() - began:.0f} s")
        with outcomes_file(job).open("a") as file:
            print(json.dumps([name, outcome]), file=file)


def run_client(job, binary):
    with Cluster(binary, *(f"--topic={name}:3" for name in FLOWS)) as cluster:
        driver = ALL_CLIENTS[job](cluster.bootstrap)
        for name in FLOWS:
            flow, _, killed = name.partition("-")
            run_test(job, name, getattr(Flows(cluster, driver, name, bool(killed)), flow))


def run_kraft(binary):
    """Runs a sample of `--kraft`: one flow with a node kill for each of these clients."""
    Cluster.kraft = True
    flows = ["admin", "transactions", "codecs", "idempotence", "group", "acks_all"]
    sample = dict(zip(CLIENTS, flows)) | {"java-4": "transactions", "java-4-848": "group"}
    with Cluster(binary, *(f"--topic={name}:3" for name in sample)) as cluster:
        for name, flow in sample.items():
            driver = ALL_CLIENTS[name](cluster.bootstrap)
            run_test("kraft", name, getattr(Flows(cluster, driver, name, True), flow))


def run_kazoo(binary):
    tests = Path(kazoo.__file__).with_name("tests")
    with Cluster(binary, "--brokers", "0") as cluster:
        variables = {"CONTROL": cluster.url, "CONNECT": cluster.connect, "PYTHONPATH": HERE}
        variables |= {"OUTCOMES": outcomes_file("kazoo"), "PATH": os.environ["PATH"]}
        options = ["-q", "--tb=short", "--timeout=45", "--last-failed", f"-ocache_dir={LOGS}/cache"]
        command = [sys.executable, "-m", "pytest", "-p", "kazoo_plugin", "--rootdir=.", *options]
        subprocess.run(command, cwd=tests, env=variables, check=True)


def run_job(job, binary, folder, kraft):
    """Runs a job in its own process group, so that all its clusters and clients can be killed."""
    os.setsid()
    tempfile.tempdir, Cluster.kraft = folder, kraft
    sys.stdout = sys.stderr = (LOGS / f"{job}.log").open("a", buffering=1)
    for descriptor in (1, 2):
        os.dup2(sys.stdout.fileno(), descriptor)
    try:
        if job in ALL_CLIENTS:
            run_client(job, binary)
        elif job == "kazoo":
            run_kazoo(binary)
        elif job == "kraft":
            run_kraft(binary)
        for check in checks.JOBS.get(job, []):
            run_test(job, check.__name__, lambda: check(binary))
    except Exception as error:
        traceback.print_exc()
        os._exit(VIOLATED if isinstance(error, Violation) else 1)
    # Exit without waiting for client threads.
    os._exit(0)


def end(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.join()


def run_jobs(jobs, binary, folder):
    """Runs all jobs concurrently, since they are mostly idle. Returns whether all passed."""
    running, has_passed, began = {}, True, time.monotonic()

    def start(job, attempt):
        outcomes_file(job).touch()
        process = multiprocessing.Process(target=run_job, args=(job, binary, folder, Cluster.kraft))
        process.start()
        running[job] = process, attempt

    try:
        for job in jobs:
            start(job, 1)
        while running:
            time.sleep(0.5)
            for job, (process, attempt) in list(running.items()):
                silence = time.time() - outcomes_file(job).stat().st_mtime
                if process.is_alive() and silence < SILENCE_SECONDS:
                    continue
                end(running.pop(job)[0])
                outcome = f"FAILED in attempt {attempt}" if process.exitcode else "passed"
                print(f"{time.monotonic() - began:4.0f} s  {job} {outcome}", flush=True)
                if not process.exitcode:
                    continue
                log = LOGS / f"{job}.log"
                print(log, *log.read_text(errors="replace").splitlines()[-12:], sep="\n    ")
                if process.exitcode == VIOLATED or attempt == ATTEMPTS:
                    has_passed = False
                else:
                    start(job, attempt + 1)
    finally:
        for process, _ in running.values():
            end(process)
    return has_passed


def table(head, rows):
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *rows])


def results():
    outcome = lambda job, name: outcomes(job).get(name, "not reached")

    def cell(job, flow, suffix):
        lack = ALL_CLIENTS[job].lacks.get(flow)
        return outcome(job, flow + suffix) + (f" ({lack})" if lack else "")

    mode = " --kraft" if Cluster.kraft else ""
    quorum = "" if Cluster.kraft else " --zookeepers 3"
    text = f"# Real clients against `rehearsal up{quorum}`\n\n"
    text += f"Generated by `tests/clients/run{mode} --write`; "
    text += "[README.md](README.md) explains the rows.\n"
    for clients in [CLIENTS, MORE_CLIENTS] if Cluster.kraft else [CLIENTS]:
        for suffix, head in {"": "healthy cluster", "-killed": "a broker is killed"}.items():
            cells = lambda flow: [cell(job, flow, suffix) for job in clients]
            rows = [[title, *cells(flow)] for flow, title in Flows.TITLES.items()]
            text += "\n" + table([head, *clients], rows)
    jobs = [(job, tests) for job, tests in checks.JOBS.items() if outcomes_file(job).exists()]
    rows = [[one.__doc__, outcome(job, one.__name__)] for job, tests in jobs for one in tests]
    text += "\n" + table(["cluster-level test", "result"], rows)
    if Cluster.kraft:
        return text
    tests = outcomes("kazoo")
    misses = [[f"`{name}`", why] for name, why in sorted(tests.items()) if why != "passed"]
    text += f"\n## kazoo's own tests: {len(tests) - len(misses)} of {len(tests)} passed\n\n"
    return text + table(["not passed", "why"], misses)


def main():
    parser = argparse.ArgumentParser(prog="tests/clients/run", description=__doc__)
    parser.add_argument("binary", nargs="?", type=Path, default=DEFAULT_BINARY)
    parser.add_argument("--kraft", action="store_true", help="test KRaft instead of ZooKeeper")
    choice = parser.add_mutually_exclusive_group()
    known = sorted({*JOBS, *KRAFT_JOBS})
    choice.add_argument("--only", action="append", choices=known, help="run this job; repeatable")
    choice.add_argument("--write", action="store_true", help="write RESULTS.md")
    args = parser.parse_args()
    Cluster.kraft = args.kraft
    jobs, name = (KRAFT_JOBS, "RESULTS-KRAFT.md") if args.kraft else (JOBS, "RESULTS.md")
    if not args.binary.is_file():
        parser.error(f"there is no {args.binary}: run `cargo build --release`")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        has_passed = run_jobs(args.only or jobs, args.binary.resolve(), folder)
    if args.only:
        return has_passed
    file, found = HERE / name, results()
    if args.write:
        file.write_text(found)
    lines = [text.splitlines(keepends=True) for text in (file.read_text(), found)]
    sys.stdout.writelines(difflib.unified_diff(*lines, name, "this run"))
    return has_passed and file.read_text() == found


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
