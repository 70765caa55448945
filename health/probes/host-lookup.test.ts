/** Looks up names with the real resolver of the system, whose name server never answers for `slow.test`. */
import { execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decode, encode } from "dns-packet";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { listen } from "../../test/fixtures/listen.ts";
import { requireSandbox } from "../../test/world.ts";
import { healthLimits } from "../limits.ts";
import type { AllowedTargets } from "./allowed-targets.ts";
import { addressesInHosts, searchedNames } from "./host-lookup.ts";
import { runProbe } from "./probe-types.ts";

test("addressesInHosts() finds each line with the name, in any case", () => {
  const hosts = "# 10.0.0.9 db\r\n10.0.0.1\tDB.lan db\r\nfd00::1 db # web\n10.0.0.2 db2\nwrong db\n";
  expect(addressesInHosts("Db", hosts)).toEqual(["10.0.0.1", "fd00::1"]);
  expect(addressesInHosts("web", hosts)).toEqual([]);
});

test.each([
  ["db", "domain old\nsearch a b.c\r\n", ["db.a", "db.b.c", "db"]],
  ["db.x", "search a", ["db.x", "db.x.a"]],
  ["db.x", "search a\noptions edns0 ndots:2", ["db.x.a", "db.x"]],
  ["db.", "search a", ["db."]],
  ["db", "search .", ["db"]],
])("searchedNames() of %s with %j", (host, resolvConf, names) => {
  expect(searchedNames(host, resolvConf)).toEqual(names);
});

async function serveNames(): Promise<void> {
  requireSandbox();
  const server = createSocket("udp4").on("message", (bytes, from) => {
    const { id, questions = [] } = decode(bytes);
    const { name, type } = questions[0] ?? { name: "", type: "A" };
    if (name.includes("slow.test")) return;
    const exists = name.toLowerCase() === "web.lan.test";
    const answers = exists && type === "A" ? [{ name, type, data: "127.0.0.1" }] : [];
    const flags = 0x180 + (exists ? 0 : 3);
    server.send(encode({ type: "response", id, flags, questions, answers }), from.port, from.address);
  });
  await once(server.bind(53, "127.0.0.77"), "listening");
  const directory = mkdtempSync(join(tmpdir(), "heddle-"));
  const file = join(directory, "resolv.conf");
  writeFileSync(file, "nameserver 127.0.0.77\nsearch lan.test\noptions timeout:30\n");
  execFileSync("mount", ["--bind", file, "/etc/resolv.conf"]);
  onTestFinished(() => {
    server.close();
    execFileSync("umount", ["/etc/resolv.conf"]);
    rmSync(directory, { recursive: true });
  });
}

test("names that get no answer fail neither other checks nor the agent's own lookups", async () => {
  await serveNames();
  const port = await listen(createServer((socket) => socket.destroy()));
  const ended = new AbortController();
  const run = (host: string, allowed?: AllowedTargets) =>
    runProbe(
      { kind: "tcp", host, port, intervalMs: 1000 },
      { clock: systemClock, limits: healthLimits, signal: ended.signal, timeoutMs: 60_000, allowed },
    );
  const own = { targets: [{ address: "127.0.0.1" }], fix: "name the container" };
  let slowEnded = 0;
  const slow = Array.from({ length: 8 }, (_, n) =>
    run(`${n}.slow.test`, n < 4 ? own : undefined).then(() => slowEnded++),
  );
  for (const host of ["web", "web.lan.test", "localhost"]) {
    expect((await run(host)).status).toBe("passing");
    expect((await run(host, own)).status).toBe("passing");
  }
  expect((await run("none")).output).toContain("look up none: ENOTFOUND");
  expect((await lookup("web")).address).toBe("127.0.0.1");
  expect(slowEnded).toBe(0);
  ended.abort();
  await Promise.all(slow);
});

test("exitNow() does not wait for a lookup", async () => {
  await serveNames();
  const script = `
    import { lookup } from "node:dns";
    import { exitNow } from ${JSON.stringify(import.meta.resolve("../../base/files/exit-now.ts"))};
    lookup("db.slow.test", () => {});
    setTimeout(() => exitNow(7), 200);`;
  // The lookup takes two minutes, so a process that waits for it is killed.
  const child = spawn(process.execPath, ["--input-type=module", "--eval", script], {
    timeout: 25_000,
    killSignal: "SIGKILL",
  });
  expect(await once(child, "exit")).toEqual([7, null]);
});
