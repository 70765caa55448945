/**
 * Outside servers and their DNS, all on the lab's router: dnsmasq logs each query that reaches it, and a web server answers
 * at `198.51.100.N` and `2001:db8::N`.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Background, waitFor } from "./command.ts";
import type { Lab } from "./lab.ts";

/** The value of the agents' `--upstream`. */
export const outsideDns = "10.77.1.1";
export const outsideGreeting = "hello from outside";

/** Returns the addresses of the outside server with this number, from 1 to 9. */
export function outsideServer(number: number): readonly [ipv4: string, ipv6: string] {
  return [`198.51.100.${number}`, `2001:db8::${number}`];
}

export class OutsideNames {
  readonly #dnsmasq: Background;

  /** `records` are lines of dnsmasq's configuration. `api.example.org` is server 1, and `other.example.org` server 2. */
  static async start({ router, directory }: Lab, records: readonly string[] = []): Promise<OutsideNames> {
    const root = join(directory, "outside");
    mkdirSync(root);
    writeFileSync(join(root, "index.html"), outsideGreeting);
    const addresses = Array.from({ length: 9 }, (_, index) => outsideServer(index + 1)).flat();
    router.run(["ip", "-batch", "-"], {
      input: addresses.map((ip) => `address add ${ip} dev lo\n`).join(""),
    });
    router.start(["busybox", "httpd", "-f", "-p", "80", "-h", root]);
    const lines = [
      // With no-daemon, an open TCP connection would stop all other answers.
      "keep-in-foreground",
      "log-facility=-",
      "pid-file=",
      "user=root",
      "group=root",
      "no-resolv",
      "no-hosts",
      "local=/#/",
      "local-ttl=60",
      "log-queries",
      "bind-interfaces",
      `listen-address=${outsideDns}`,
      `host-record=api.example.org,${outsideServer(1)}`,
      `host-record=other.example.org,${outsideServer(2)}`,
      ...records,
    ];
    writeFileSync(join(root, "dnsmasq.conf"), `${lines.join("\n")}\n`);
    const dnsmasq = router.start(["dnsmasq", `--conf-file=${join(root, "dnsmasq.conf")}`]);
    await waitFor("dnsmasq", () => dnsmasq.stderr.includes("started") || undefined);
    await waitFor("the web server", () =>
      router.run(["curl", "-fsS", "--noproxy", "*", "http://127.0.0.1/"]),
    );
    return new OutsideNames(dnsmasq);
  }

  private constructor(dnsmasq: Background) {
    this.#dnsmasq = dnsmasq;
  }

  /** The names of all queries so far, in lower case, without the agents' checks for loops. */
  get asked(): readonly string[] {
    return [...this.#dnsmasq.stderr.matchAll(/query\[.*?\] (.*) from /g)]
      .map(([, name = ""]) => name.toLowerCase())
      .filter((name) => !name.startsWith("heddle-loop-check."));
  }
}
