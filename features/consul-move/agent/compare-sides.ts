/**
 * Asks this host's Consul and Heddle the same questions before a switch, at each address of their listeners. A question at an address
 * beyond loopback comes from that address, so both sides treat it as one of another machine. Each host also asks the next one at
 * Consul's ports. The spare ports are closed to it, so the server compares those answers with the ones that Heddle gave there.
 */
import * as z from "zod";
import { isLoopback } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { type HostPort, isWildcard, printHostPort } from "../../../daemon/index.ts";
import { queryDns } from "../../../dns/index.ts";
import { read } from "../consul-api.ts";
import { readMembers } from "../consul-members.ts";
import type { ConsulSettings } from "../host/consul-settings.ts";
import { parseListeners } from "../host/follow-settings.ts";
import type { LocalConsul } from "../host/local-consul.ts";
import { spareOffset } from "../host/places.ts";
import { consulMoveLimits } from "../limits.ts";
import { type HostReport, loss, type Question, via } from "../messages.ts";

const { comparedNamesMax, probeTimeoutMs, followEveryMs } = consulMoveLimits;
/** The copy follows Consul with a delay, so only a difference in all rounds counts. */
const rounds = 4;

type Listener = HostPort & { readonly protocol: "dns" | "http" | "https" };

interface Target {
  readonly node: string;
  readonly address: string;
  readonly listeners: readonly Listener[];
  readonly isOwn: boolean;
}

interface Probe {
  readonly at: Listener;
  readonly subject: string;
  /** The answer for one service can differ because of an accepted loss, so the operator can accept it by its name. */
  readonly lossName?: string | undefined;
  /** Returns "" for a refusal or an empty answer, and undefined if the sides cannot be compared. */
  ask(address: HostPort): Promise<string | undefined>;
}

const idOf = ({ subject, at }: Probe) => `${subject} at ${printHostPort(at)}`;

export function listenersOf({ listeners, address }: ConsulSettings): Listener[] {
  return (["dns", "http", "https"] as const).flatMap((protocol) =>
    parseListeners(listeners[protocol]).flatMap((at) =>
      (isWildcard(at) ? ["127.0.0.1", address] : [at.ip]).map((ip) => ({ ...at, protocol, ip }) as Listener),
    ),
  );
}

/** @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function compareSides(
  consul: LocalConsul,
  settings: ConsulSettings,
  { key }: Question,
  clock: Clock,
): Promise<HostReport["comparison"]> {
  const target = { ...settings, listeners: listenersOf(settings), isOwn: true };
  const probes = [...(await dnsProbes(consul, settings, target)), ...httpProbes(consul, target, key)];
  const answers: Record<string, boolean> = {};
  let differing = probes.map((probe) => ({ probe, name: probe.lossName, text: "" }));
  for (let round = 0; round < rounds && differing.length > 0; round++) {
    if (round > 0) await clock.sleep(followEveryMs / 2);
    const lateMs = clock.monotonicMs() + probeTimeoutMs / 2;
    const asked = differing.map(async ({ probe }) => {
      const { at, ask } = probe;
      // A firewall may close either port at an address beyond loopback.
      const failed = () => (isLoopback(at.ip) || clock.monotonicMs() < lateMs ? null : undefined);
      const [ofConsul, ofHeddle] = await Promise.all(
        [at, { ...at, port: at.port + spareOffset }].map((address) => ask(address).catch(failed)),
      );
      if (ofConsul === null && at.protocol === "https")
        return { probe, name: "unproved-https", text: unproved };
      if (ofConsul === undefined || ofHeddle === undefined || (ofConsul === null && !isLoopback(at.ip)))
        return [];
      if ((ofConsul ?? "") === (ofHeddle ?? "")) {
        answers[idOf(probe)] = Boolean(ofHeddle);
        return [];
      }
      const how =
        ofConsul && ofHeddle
          ? "the two sides give different answers"
          : `only ${ofConsul ? "Consul" : "Heddle"} has an answer`;
      return { probe, name: probe.lossName, text: `${how} for ${idOf(probe)}` };
    });
    differing = (await Promise.all(asked)).flat();
  }
  const fix = "compare Heddle's tokens and listeners there with Consul's";
  const distinct = [...new Map(differing.map((each) => [each.text, each])).values()];
  return {
    answers,
    obstacles: distinct.flatMap(({ name, text }) => (name ? [] : `${text}; ${fix}`)),
    losses: distinct.flatMap(({ name, text }) => (name ? loss(name, text) : [])),
  };
}

const unproved =
  "Consul's HTTPS refuses the comparison; set up this host again with CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY";

/** Asks the next member of Consul, without a token. A closed port gives no result. @throws as `compareSides` */
export async function askNextHost(
  consul: LocalConsul,
  settings: ConsulSettings,
  { key, ports = [] }: Question,
): Promise<HostReport["ofNext"]> {
  const alive = (await readMembers(consul)).filter(({ isAlive }) => isAlive);
  alive.sort((a, b) => (a.Name < b.Name ? -1 : 1));
  const next = alive.find(({ Name }) => Name > settings.node) ?? alive[0];
  if (!next) return undefined;
  const listeners = ports.map((each) => ({ ...each, ip: next.Addr }) as Listener);
  const target = { node: next.node, address: next.Addr, listeners, isOwn: false };
  const probes = [...(await dnsProbes(consul, settings, target)), ...httpProbes(consul, target, key)];
  const answers: Record<string, boolean> = {};
  const direct: number[] = [];
  await Promise.allSettled([
    ...probes.map(async (probe) => {
      const answer = await probe.ask(probe.at);
      if (answer !== undefined) answers[idOf(probe)] = answer !== "";
    }),
    ...listeners.filter(isHttp).map(async (at) => {
      const url = `${at.protocol}://${printHostPort(at)}`;
      const { status, headers } = await consul.askAsClient(url, "/v1/status/peers", false);
      if (status === 200 && !headers["via"]?.includes(via)) direct.push(at.port);
    }),
  ]);
  return { node: target.node, answers, direct };
}

const isHttp = ({ protocol }: Listener) => protocol !== "dns";

/** The host's own services come first. */
async function dnsProbes(consul: LocalConsul, { domains }: ConsulSettings, target: Target): Promise<Probe[]> {
  const own = await read(
    consul,
    "/v1/agent/services",
    z.record(z.string(), z.object({ Service: z.string() })),
  );
  const all = await read(consul, "/v1/catalog/services", z.record(z.string(), z.unknown()));
  const services = [...new Set([...Object.values(own).map(({ Service }) => Service), ...Object.keys(all)])]
    .filter((name) => /^[a-z\d-]{1,63}$/i.test(name) && name !== "consul")
    .slice(0, comparedNamesMax);
  const type = target.address.includes(":") ? "AAAA" : "A";
  // Consul's answers over UDP have only some instances, but other machines use UDP.
  const how = { type, tcp: target.isOwn, timeoutMs: probeTimeoutMs };
  return target.listeners
    .filter((at) => !isHttp(at))
    .flatMap((at) =>
      [`${target.node}.node`, ...services.map((name) => `${name}.service`)].map((label, index) => {
        const name = `${label}.${domains[0]}`.toLowerCase();
        const ask = async ({ ip: server, port }: HostPort) => {
          const { answers } = await queryDns({ server, port, name, ...how });
          // The records behind an alias come from other name servers.
          const direct = answers.filter((record) => record.name.toLowerCase() === name);
          return [...new Set(direct.map(({ data }) => JSON.stringify(data).toLowerCase()))].sort().join();
        };
        return { at, subject: name, lossName: index > 0 ? name : undefined, ask };
      }),
    );
}

/** The token of the move never leaves its host. */
function httpProbes(consul: LocalConsul, { node, listeners, isOwn }: Target, key: Question["key"]): Probe[] {
  const paths = ["/v1/agent/self", `/v1/catalog/node/${node.toLowerCase()}`];
  const questions = [...paths, ...(key ? [`/v1/kv/${key.name}`] : [])].map((path) => ({
    path,
    hasToken: false,
  }));
  if (key && isOwn) questions.push({ path: `/v1/kv/${key.name}`, hasToken: true });
  return listeners.filter(isHttp).flatMap((at) =>
    questions.map(({ path, hasToken }) => ({
      at,
      subject: `${path} ${hasToken ? "with the token of the move" : "without a token"}`,
      async ask(address: HostPort) {
        const url = `${at.protocol}://${printHostPort(address)}`;
        const { status, text } = await consul.askAsClient(url, path, hasToken);
        const json = status === 200 && parseJson(text);
        if (paths.includes(path)) return json ? "allowed" : "";
        const [entry] = Array.isArray(json) ? json : [];
        const hasChanged = address === at && (status === 404 || (entry && entry.ModifyIndex !== key?.index));
        return hasChanged ? undefined : entry ? `${entry.Flags} ${entry.Value}` : "";
      },
    })),
  );
}
