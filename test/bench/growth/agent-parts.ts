/** The workloads of an agent: its checks, service addresses, and one large service. */
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../../base/clock/index.ts";
import { exchangeUdp, ownCodec } from "../../../dns/client/exchange.ts";
import { queryDns } from "../../../dns/client/query.ts";
import { emptyMessage } from "../../../dns/wire/message.ts";
import { classIn, typeNumbers } from "../../../dns/wire/numbers.ts";
import { addTenant, addToken, root, withUp } from "./up.ts";
import type { Part } from "./workload.ts";

const ttlCheck = (CheckID: string) => ({ CheckID, TTL: "1h", Status: "passing" });
const verdict = (round: number) => (round % 2 === 0 ? "fail" : "pass");
const addressOf = (at: number) => `198.18.${at >> 7}.${(at & 127) + 1}`;
/** Views merge changes that follow each other sooner. */
export const viewPauseMs = 15;

/** Services with a TTL check each. Their names begin with `a-`. */
function ttlWorkload(client: typeof root, Address: string) {
  const add = (at: number | string) =>
    client("PUT agent/service/register", { Name: `a-${at}`, Address, Check: ttlCheck(`a-check-${at}`) });
  const single = {
    renew: () => client("PUT agent/check/pass/a-check-1"),
    flip: (round: number) => client(`PUT agent/check/${verdict(round)}/a-check-0`),
    register: () => add("new").then(() => client("PUT agent/service/deregister/a-new")),
    read: () => client("GET agent/health/service/id/a-1"),
  };
  return { add, single, whole: { list: () => client("GET agent/checks") } };
}

export const checks: Part = (measure) =>
  withUp(async ({ pid }) => {
    const { client } = await addToken("app", 'service_prefix "a-" { policy = "write" }');
    await measure({ size: 200, pids: [pid], ...ttlWorkload(client, addressOf(0)) });
  });

/** Each check runs every 5 s. An operation is the next ten probes of all checks. */
export const httpChecks: Part = async (measure) => {
  const failing = new Set<string>();
  let isFlapping = false;
  let hasGrown = false;
  await using target = createServer(({ url = "" }, response) => {
    const hasFailed = failing.delete(url);
    if (isFlapping && !hasFailed) failing.add(url);
    response.writeHead(failing.has(url) ? 503 : 200).end();
  });
  await once(target.listen(8080, "127.0.0.1"), "listening");
  const add = (at: number) => {
    hasGrown = true;
    const Check = { HTTP: `http://127.0.0.1:8080/${at}`, Interval: "5s", Status: "passing" };
    return root("PUT agent/service/register", { Name: `s${at}`, Check });
  };
  const probes = (flaps: boolean) => async () => {
    // The first result of a check is a change, and so is its first after the flapping.
    const isNew = isFlapping !== flaps || hasGrown;
    isFlapping = flaps;
    hasGrown = false;
    if (isNew) await sleep(6000);
    for (let probe = 0; probe < 10; probe++) await once(target, "request");
  };
  const single = { steady: probes(false), flapping: probes(true) };
  await withUp(({ pid }) => measure({ size: 200, pids: [pid], add, single, isNeverIdle: true }));
};

/** A tenant gets a quarter of the 4,096 checks of a node. */
export const tenantChecks: Part = (measure) =>
  withUp(async ({ pid }) => {
    const client = await addTenant("a", 0);
    await measure({ size: 90, pids: [pid], ...ttlWorkload(client, "10.100.0.9") });
  });

/** Each service has a sidecar, whose check is an alias. */
export const aliases: Part = (measure) =>
  withUp(({ pid }) => {
    const { add, single } = ttlWorkload(root, addressOf(0));
    const sidecar = (at: number) => ({ Name: `sidecar-${at}`, Check: { AliasService: `a-${at}` } });
    return measure({
      size: 100,
      pids: [pid],
      add: (at) => add(at).then(() => root("PUT agent/service/register", sidecar(at))),
      single: { flip: single.flip },
    });
  });

/** Registers an instance of a service with an address on one of 50 other nodes. */
export function registerBalanced(Service: string, at: number, Status = "passing") {
  const ID = `i${at}`;
  return root("PUT catalog/register", {
    Node: `node-${at % 50}`,
    Address: `192.0.2.${100 + (at % 50)}`,
    Service: { ID, Service, Address: addressOf(at), Port: 80, Meta: { "heddle-virtual": "true" } },
    Check: { CheckID: ID, Name: "up", ServiceID: ID, Status },
  });
}

const flipBalanced = (service: string, round: number) =>
  registerBalanced(service, 0, round % 2 === 0 ? "critical" : "passing").then(() => sleep(viewPauseMs));

/** Services with an address and two instances each. */
export const addresses: Part = (measure) =>
  withUp(({ pid }) =>
    measure({
      size: 100,
      pids: [pid],
      add: (at) => Promise.all([2 * at, 2 * at + 1].map((each) => registerBalanced(`s${at}`, each))),
      single: { flip: (round) => flipBalanced("s0", round) },
    }),
  );

/**
 * One service with an address. A change moves its slots, and the next DNS answer is chosen among all instances. An answer
 * over TCP lists all of them, and one over UDP those that fit.
 */
export const instances: Part = (measure) =>
  withUp(async ({ pid }) => {
    const anonymous = "00000000-0000-0000-0000-000000000002";
    await root(`PUT acl/token/${anonymous}`, { TemplatedPolicies: [{ TemplateName: "builtin/dns" }] });
    await root("POST query", { Name: "nearest", Service: { Service: "web", Near: "_agent" } });
    const dig = async (type: string) => {
      const { answers } = await queryDns({
        server: "127.0.0.1",
        port: 8600,
        name: "web.service.consul",
        type,
        tcp: true,
      });
      if (answers.length === 0) throw new Error(`no ${type} record for web.service.consul`);
    };
    const questions = [{ name: "web.service.consul", type: typeNumbers.A, class: classIn }];
    const digUdp = async () => {
      const options = { timeoutMs: 3000, clock: systemClock, codec: ownCodec };
      const server = { address: "127.0.0.1", port: 8600 };
      const { answers } = await exchangeUdp(server, { ...emptyMessage, questions }, options);
      if (answers.length === 0) throw new Error("no A record for web.service.consul");
    };
    await measure({
      size: 100,
      pids: [pid],
      add: (at) => registerBalanced("web", at),
      single: { dns_udp: digUdp },
      whole: {
        dns_tcp: () => dig("A"),
        flip_and_udp: (round) => flipBalanced("web", round).then(digUdp),
        flip_and_dns: (round) => flipBalanced("web", round).then(() => dig("SRV")),
        query: () => root("GET query/nearest/execute"),
      },
    });
  });
