"""A common interface to the Kafka clients, each with its default settings.

produce(topic, mode, values)    returns the acknowledged values; each value is also its key, and
                                `mode` is `default`, `acks-all`, `idempotent` or a codec
transact(topic, end, values)    one transaction that also sets the offset of partition 0 to the
                                number of values, for the group `topic`; `end`: `commit` or `abort`
consume(member)                 reads in a group from the beginning until `member.stop` is set
admin(topic, group)             creates, extends, configures and deletes the topic, and describes
                                the group
"""

import threading

CODECS = ("gzip", "snappy", "lz4", "zstd")


class Member:
    """A consumer that runs on its own thread and uses its client's default commit behaviour."""

    def __init__(self, driver, topic, group, isolation="default"):
        self.topic, self.group, self.isolation = topic, group, isolation
        self.values, self.partitions, self.stop = [], set(), threading.Event()
        self.thread = threading.Thread(target=driver.consume, args=[self], daemon=True)
        self.thread.start()

    def settings(self, separator):
        settings = {"group.id": self.group, "auto.offset.reset": "earliest"}
        if self.isolation != "default":
            settings["isolation.level"] = self.isolation
        return with_separator(settings, separator)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()


def producer_settings(mode, separator):
    known = {"default": {}, "acks-all": {"acks": "all"}, "idempotent": {"enable.idempotence": True}}
    return with_separator(known.get(mode, {"compression.type": mode}), separator)


def with_separator(settings, separator):
    return {key.replace(".", separator): value for key, value in settings.items()}


class Driver:
    codecs = CODECS
    # The features that the client does not support, keyed by flow.
    lacks = {}

    def __init__(self, bootstrap):
        self.bootstrap = bootstrap
