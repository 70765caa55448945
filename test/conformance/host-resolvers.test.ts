/**
 * Tests common host resolvers, both with the exact configuration from docs/guides/dns.md and misconfigured to send
 * every name to Heddle. A second dnsmasq with one name simulates the internet.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { type Background, run, tryRun } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";
import { OneNode } from "./one-node.ts";

const internet = "127.0.0.9";
const page = readFileSync(join(projectRoot, "docs/guides/dns.md"), "utf8");
let node: OneNode;
let resolver: Background | undefined;

/** The first block of code under a heading. */
function recipe(heading: string): string {
  const [, section = ""] = page.split(`\n### ${heading}\n`);
  return /```\w*\n([\s\S]*?)```/.exec(section)?.[1] ?? "";
}

const unbound = (text: string) =>
  `server:\n  interface: 127.0.0.1\n  username: ""\n  chroot: ""\n  pidfile: ""\n  use-syslog: no\n${text}`;
const dnsmasq = (text: string) => `listen-address=127.0.0.1\nbind-interfaces\nno-resolv\n${text}`;

/** Per resolver: its command, base configuration, upstream setting and misconfiguration. */
const programs = {
  dnsmasq: {
    command: (file: string) => ["dnsmasq", "--keep-in-foreground", "--user=root", `--conf-file=${file}`],
    right: () => dnsmasq(`${recipe("dnsmasq")}server=${internet}\n`),
    wrong: () => dnsmasq("server=127.0.0.1#8600\n"),
  },
  unbound: {
    command: (file: string) => ["unbound", "-d", "-c", file],
    right: () => unbound(`${recipe("unbound")}forward-zone:\n  name: "."\n  forward-addr: ${internet}\n`),
    wrong: () =>
      unbound('  do-not-query-localhost: no\nforward-zone:\n  name: "."\n  forward-addr: 127.0.0.1@8600\n'),
  },
} as const;

beforeAll(async () => {
  node = await OneNode.start();
  run(["musl-gcc", "-O1", "-o", node.path("musl"), join(import.meta.dirname, "getaddrinfo.c")]);
  run(["mount", "--bind", node.path("host.conf", "nameserver 127.0.0.1\n"), "/etc/resolv.conf"]);
  const names = ["--address=/www.example.com/198.51.100.7", "--local=/com/"];
  const own = ["--no-resolv", "--no-hosts", "--conf-file=/dev/null", "--user=root", "--bind-interfaces"];
  const places = [`--listen-address=${internet}`, `--pid-file=${node.path("internet.pid")}`];
  const upstream = node.run(["dnsmasq", "--keep-in-foreground", ...places, ...own, ...names]);
  const ask = ["dig", `@${internet}`, "+tries=1", "+time=1", "www.example.com"];
  await node.until("the upstream server", upstream, () => tryRun(ask).status === 0);
  await node.register({ ID: "web", Name: "web", Address: "10.1.0.1", Port: 80 });
});
afterEach(async () => {
  await resolver?.stop();
});
afterAll(() => node?.dispose());

async function start(program: keyof typeof programs, manner: "right" | "wrong"): Promise<void> {
  const { command, [manner]: config } = programs[program];
  resolver = node.run(command(node.path(`${program}.conf`, config())));
  const ask = ["dig", "+short", "+tries=1", "+time=1", "web.service.consul"];
  await node.until(program, resolver, () => tryRun(ask).stdout.trim() === "10.1.0.1");
}

const statusOf = (...question: readonly string[]) =>
  /status: (\w+)/.exec(run(["dig", "+tries=1", "+time=3", ...question]))?.[1];

describe.each(["dnsmasq", "unbound"] as const)("%s", (program) => {
  test("with the lines of docs/guides/dns.md finds our names and all others", async () => {
    await start(program, "right");
    expect(run(["dig", "+short", "web.service.consul", "SRV"])).toMatch(/^1 1 80 /);
    expect(statusOf("missing.service.consul")).toBe("NXDOMAIN");
    expect(run(["dig", "+short", "www.example.com"]).trim()).toBe("198.51.100.7");
    expect(statusOf("none.example.com")).toBe("NXDOMAIN");
    await expect.poll(() => statusOf("@127.0.0.1", "-p", "8600", "none.example.com")).toBe("NXDOMAIN");
  });

  test("that sends every name to us fails immediately for unknown names", async () => {
    await start(program, "wrong");
    // Without loop detection a reply takes 4.5 s, and dig gives up before that.
    for (const name of ["a.example.com", "b.example.com"])
      expect(["SERVFAIL", "REFUSED"]).toContain(statusOf(name));
  });

  test("that sends every name to us does not make musl abandon its search list", async () => {
    await start(program, "wrong");
    const conf = "nameserver 127.0.0.1\nsearch corp.com\noptions ndots:5\n";
    const found = tryRun(node.withResolvConf(conf, [node.path("musl"), "web.service.consul"]));
    expect(found.stdout.trim()).toBe("10.1.0.1");
  });
});
