/**
 * Registers odd definitions of checks with the running agent, and lets valid checks get wrong answers.
 *
 * Always holds: a definition is accepted or refused with 400. An accepted check of a healthy service passes. Every check
 * gets a result. After their removal, the agent has no connection to their targets and no process of theirs.
 */
import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { run, waitFor } from "../lab/command.ts";
import { type FuzzReport, fuzzCases } from "./cases.ts";
import { healthyMock, type Mock, misbehavingMock, udpMock } from "./check-mocks.ts";
import type { DriverOptions } from "./fuzzed-fabric.ts";
import { agentHttpPort } from "./fuzzed-fabric.ts";
import { pick, type Random } from "./mutate.ts";

interface Case {
  readonly check: object;
  readonly mock?: Mock;
  /** The expected result if the agent accepts the check. Absent: the check may have none. */
  readonly result?: "passing" | "any";
}

type Results = Record<string, { readonly Status: string; readonly Output: string } | undefined>;

const checksPerCase = 60;
const caseMsMax = 180_000;
const oddTexts = [
  "",
  " ",
  "a\n",
  "a\r\nb: c",
  "\0",
  "Łódź",
  "é",
  "%",
  "%zz",
  "\ud800",
  "__proto__",
  "a b",
] as const;
const oddValues = [null, -1, 1e99, 0.5, "1ns", "9999999h", "NaN", [], {}, true] as const;
const headerNames = [
  "Host",
  "Trailer",
  "Expect",
  "Content-Length",
  "Transfer-Encoding",
  "Connection",
] as const;
/** Its argument tells the processes of scripts from others. */
const sleep = "sleep 987.5";

export function fuzzChecks(options: DriverOptions): Promise<FuzzReport> {
  const counts: Record<string, number> = {};
  const count = (what: string) => (counts[what] = (counts[what] ?? 0) + 1);
  const busyScript = join(options.directory, "being-written");
  const writer = openSync(busyScript, "w", 0o755);
  async function runCase(random: Random): Promise<void> {
    const accepted = new Map<string, Case>();
    const mocks: Mock[] = [];
    for (let at = 0; at < checksPerCase; at++) {
      const each = await pick(random, [oddDefinition, oddFields, oddAnswer, oddAnswer, oddScript])(
        random,
        busyScript,
      );
      if (each.mock) mocks.push(each.mock);
      const response = await put("service/register", {
        Name: `s${at}`,
        Check: { ...each.check, CheckID: `s${at}` },
      });
      assert([200, 400].includes(response.status), `${await response.text()}: ${JSON.stringify(each.check)}`);
      if (response.ok) accepted.set(`s${at}`, each);
      else count("refused");
    }
    const results = await waitFor("the results of all checks", async () => {
      const all = (await (await fetch(agentUrl("checks"))).json()) as Results;
      for (const [id, { check, result }] of accepted)
        assert(!result || all[id]?.Output || all[id]?.Status === "passing", JSON.stringify(check));
      return all;
    });
    for (const [id, { check, result }] of accepted) {
      const { Status = "", Output } = results[id] ?? {};
      if (result === "passing") assert.equal(Status, result, `${JSON.stringify(check)}: ${Output}`);
      count(Status);
      assert((await put(`service/deregister/${id}`)).ok);
    }
    await waitFor("the agent to release everything", () => assertReleased(options.agentPid, mocks), 20_000);
    for (const mock of mocks) mock.close();
  }
  return fuzzCases({ run: runCase, counts: () => counts, caseMsMax }, options).finally(() =>
    closeSync(writer),
  );
}

function agentUrl(path: string): string {
  return `http://127.0.0.1:${agentHttpPort}/v1/agent/${path}`;
}

function put(path: string, body?: object): Promise<Response> {
  return fetch(agentUrl(path), { method: "PUT", body: JSON.stringify(body ?? {}) });
}

function assertReleased(pid: number, mocks: readonly Mock[]): true {
  const sockets = run(["ss", "-Htunp"]).split("\n");
  const isToMock = (line: string) => mocks.some(({ port }) => line.split(/\s+/)[5] === `127.0.0.1:${port}`);
  assert.deepEqual(
    sockets.filter((line) => line.includes(`pid=${pid},`) && isToMock(line)),
    [],
  );
  assert(!run(["ps", "-eo", "args"]).split("\n").includes(sleep), "a script's process is left");
  return true;
}

async function oddDefinition(random: Random): Promise<Case> {
  const mock = await healthyMock();
  const odd = () => pick(random, oddTexts);
  const target = `127.0.0.1:${mock.port}`;
  const changed = pick<object>(random, [
    { HTTP: `http://${odd()}:${odd()}@${target}/` },
    { HTTP: `http://${target}/${odd()}?${odd()}` },
    { Method: pick(random, [odd(), "CONNECT", "connect", "HEAD", "post"]), Body: odd() },
    { Header: { [odd()]: ["a"] } },
    { Header: { Authorization: [odd(), "a"] } },
    { Header: { [pick(random, headerNames)]: pick(random, [[], ["a"], ["1", "2"], ["100-continue"]]) } },
    { TLSServerName: odd(), Name: odd(), Notes: odd() },
  ]);
  return {
    mock,
    result: "passing",
    check: { HTTP: `http://${target}/`, Interval: "1s", Timeout: "60s", ...changed },
  };
}

async function oddFields(random: Random): Promise<Case> {
  const mock = await healthyMock();
  const odd = () => pick(random, oddTexts);
  const target = `127.0.0.1:${mock.port}`;
  const timed = pick<object>(random, [
    { TCP: target, TCPUseTLS: true, TLSServerName: odd() },
    { GRPC: `${target}/${odd()}` },
    { [pick(random, ["TCP", "UDP", "H2PING"])]: `${pick(random, ["a b", "\0", "[%]"])}:${mock.port}` },
    { Args: ["echo", odd(), "x".repeat(pick(random, [1, 140_000]))] },
    { DockerContainerID: odd(), Args: ["true"] },
  ]);
  const check = pick<object>(random, [
    { ...timed, Interval: "1s" },
    { ...timed, Interval: "1s" },
    { TTL: "1ms" },
    { AliasNode: pick(random, [odd(), "h1", "n1"]), AliasService: pick(random, [odd(), `s${random(9)}`]) },
  ]);
  const field = pick(random, ["Interval", "Timeout", "TTL", "Status", "FailuresBeforeCritical", "Header"]);
  return { mock, check: { ...check, ...(random(2) === 0 && { [field]: pick(random, oddValues) }) } };
}

async function oddAnswer(random: Random): Promise<Case> {
  const kind = pick(random, ["HTTP", "HTTP", "GRPC", "GRPC", "GRPC", "H2PING", "TCP", "UDP"]);
  const hasTls = random(3) === 0;
  const mock = await (kind === "UDP" ? udpMock(random) : misbehavingMock(random, kind === "GRPC", hasTls));
  const target = `127.0.0.1:${mock.port}`;
  const tls = kind === "HTTP" || kind === "UDP" ? {} : { [`${kind}UseTLS`]: hasTls };
  const where = { [kind]: kind === "HTTP" ? `http${hasTls ? "s" : ""}://${target}/` : target };
  return {
    mock,
    result: "any",
    check: { ...where, ...tls, TLSSkipVerify: true, Interval: "2s", Timeout: "1s" },
  };
}

async function oddScript(random: Random, busyScript: string): Promise<Case> {
  const line = pick(random, [
    `${sleep} & ${sleep}`,
    // A child may outlive a script that ends by itself.
    "sleep 3 &",
    "yes",
    "kill -SEGV $$",
    "printf '\\377'; exit 3",
  ]);
  const Args = pick<readonly string[]>(random, [
    ["sh", "-c", line],
    ["sh", "-c", line],
    [busyScript],
    [`${busyScript}/a`],
  ]);
  return { result: "any", check: { Args, Interval: "2s", Timeout: "500ms" } };
}
