/**
 * Continuous pings, lookups and writes on the worker of `production-course.ts`. The loops run on the machine and keep
 * their results there, because the commands of a page block the test's process.
 */
import { expect } from "vitest";
import { waitFor } from "../lab/command.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";

/** Prints `ok` per right answer, and the time with the output for any other. */
const lookUp = `while sleep 0.2; do
  found=$(nslookup -type=a web.service.consul. 2>&1)
  case "$found" in *"Address: $0"*) echo ok;; *) set -f; echo $(date +%T) $found;; esac
done`;

/** Prints the time and the key of each acknowledged write. */
const write = `while sleep 0.5; do
  key=load/$((round += 1))
  [ "$(curl -sm 10 --oauth2-bearer $1 -XPUT -d 1 127.0.0.1:8500/v1/kv/$key)" != true ] || echo $EPOCHREALTIME $key
done >/run/written`;

interface Write {
  readonly atSeconds: number;
  readonly key: string;
}

export class ShopTraffic {
  readonly #server: PackagedHost;
  readonly #worker: PackagedHost;
  #checkedWrites = 0;
  #checkedLookups = 0;
  readonly #durable: string[] = [];

  /** Starts the loops. The server has the container of the service `web`. */
  constructor(server: PackagedHost, worker: PackagedHost) {
    this.#server = server;
    this.#worker = worker;
    const web = server.sh(
      "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' shop-web-1",
    );
    const token =
      server.sh(`heddle acl policy create --name load --rules 'key_prefix "load/" { policy = "write" }' >&2
      heddle acl token create --policy load --json | jq -r .SecretID`);
    const container = ["docker", "run", "-d", "--network", "shop", "--dns", "169.254.1.1", "--name"];
    worker.run([...container, "pings", "busybox", "ping", "-i", "0.1", web]);
    worker.run([...container, "lookups", "busybox", "sh", "-c", lookUp, web]);
    worker.write("srv/write", write);
    worker.sh(`touch /run/written; systemd-run --unit writes bash /srv/write ${token}`);
  }

  /**
   * Checks the traffic since the previous call, and returns its longest time without a write, in seconds.
   * No packet may ever be lost.
   */
  async check({ mayLoseWrites = false, lostAnswersMax = 0 } = {}): Promise<number> {
    const { length } = this.#writes();
    await waitFor("a further write", () => this.#writes().length > length);
    const asked = this.#log("lookups").length;
    await waitFor("a further answer", () => this.#log("lookups").slice(asked).includes("ok"));
    const writes = this.#writes().slice(this.#checkedWrites);
    // The last write also begins the next period.
    this.#checkedWrites += writes.length - 1;
    if (!mayLoseWrites) this.#durable.push(...writes.map(({ key }) => key));
    const stored = new Set(this.#server.sh("heddle kv ls load/").split("\n"));
    expect(this.#durable.filter((key) => !stored.has(key))).toEqual([]);

    const lookups = this.#log("lookups").slice(this.#checkedLookups);
    this.#checkedLookups += lookups.length;
    const failed = lookups.filter((line) => line !== "ok");
    expect(failed.length, failed.join("\n")).toBeLessThanOrEqual(lostAnswersMax);

    const replies = () => this.#log("pings").flatMap((line) => /seq=(\d+)/.exec(line)?.[1] ?? []);
    const before = replies();
    await waitFor("a further reply", () => replies().length > before.length);
    expect(Number(before.at(-1)) - Number(before[0]) + 1 - before.length, "lost packets").toBe(0);
    return Math.max(
      ...writes.map(({ atSeconds }, at) => atSeconds - (writes[at - 1]?.atSeconds ?? atSeconds)),
    );
  }

  stop(): void {
    this.#worker.sh("systemctl stop writes; docker rm -f pings lookups");
  }

  #log(container: string): readonly string[] {
    return this.#worker.sh(`docker logs ${container}`).split("\n");
  }

  #writes(): readonly Write[] {
    const lines = this.#worker.sh("cat /run/written").matchAll(/^(\S+) (\S+)$/gm);
    return [...lines].map(([, time, key = ""]) => ({ atSeconds: Number(time), key }));
  }
}
