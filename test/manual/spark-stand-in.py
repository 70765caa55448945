#!/usr/bin/python3
"""
Stands in for spark-class and spark-submit, because the real Spark needs minutes for each job.

It does the work of examples/analytics/spark/job.py with the real client of HDFS, but does not read that file. As in
Spark, only the master has a fixed port, and the workers call the driver by its host name. A job is one message, which
travels from the driver to the master, to a worker that reads, to a worker that writes, and back to the driver.
"""
import json
import socket
import subprocess
import sys
import time
from typing import Any, Iterator

Message = dict[str, Any]
arguments = sys.argv[1:]
is_master = arguments[0].endswith(".Master")
listener = socket.create_server(("", 7077 if is_master else 0))
port = listener.getsockname()[1]


def send(to: list[Any], message: Message) -> bool:
    try:
        with socket.create_connection((to[0], to[1]), timeout=5) as peer:
            peer.sendall(json.dumps(message).encode())
        return True
    except OSError as error:
        print(f"send to {to}: {error}", file=sys.stderr)
        return False


def received() -> Iterator[tuple[str, Message]]:
    while True:
        peer, (address, _) = listener.accept()
        with peer:
            yield address, json.load(peer.makefile())


def option(prefix: str) -> str:
    return next(each.removeprefix(prefix) for each in arguments if each.startswith(prefix))


def tell_master(message: Message) -> None:
    while not send(option("spark://").split(":"), message):
        time.sleep(1)


def hdfs(job: Message, *words: str, text: str = "") -> str:
    command = ["hdfs", "dfs", "-fs", job["hdfs"], "-D", "dfs.replication=2", *words]
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout


def master() -> None:
    workers: list[list[Any]] = []
    for address, message in received():
        if "port" in message:
            workers.append([address, message["port"]])
        else:
            live = [worker for worker in workers if send(worker, {})]
            send(live[0], {**message, "writer": live[-1]})


def worker() -> None:
    tell_master({"port": port})
    for _, job in received():
        if "result" in job:
            hdfs(job, "-put", "-f", "-", job["target"], text=job["result"])
            send(job["driver"], job)
        elif job:
            numbers = hdfs(job, "-cat", job["source"]).split()
            send(job["writer"], {**job, "result": f"{len(numbers)} numbers, total {sum(map(int, numbers))}"})


def driver() -> None:
    paths = {"hdfs": option("spark.hadoop.fs.defaultFS="), "source": arguments[-2], "target": arguments[-1]}
    tell_master({**paths, "driver": [socket.gethostname(), port]})
    listener.settimeout(90)
    print(next(received())[1]["result"])


if is_master:
    master()
elif arguments[0].endswith(".Worker"):
    worker()
else:
    driver()
