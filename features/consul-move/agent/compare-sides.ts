/**
 * Asks this host's Consul and Heddle the same questions before a switch, at each address of their listeners. A question at an address
 * beyond loopback comes from that address, so both sides treat it as one of another machine.
 */
import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { type HostPort, isWildcard, parseHostPort, printHostPort } from "../../../daemon/index.ts";
import { queryDns } from "../../../dns/index.ts";
import { read } from "../consul-api.ts";
import type { ConsulSettings } from "../host/consul-settings.ts";
import type { LocalConsul } from "../host/local-consul.ts";
import { spareOffset } from "../host/places.ts";
import { consulMoveLimits } from "../limits.ts";
import { type Findings, loss, type Question } from "../messages.ts";

const { comparedNamesMax, probeTimeoutMs, followEveryMs } = consulMoveLimits;
/** The copy follows Consul with a delay, so only a difference in all rounds counts. */
const rounds = 4;

interface Probe {
  readonly at: HostPort;
  readonly subject: string;
  /** The answer for one service can differ because of an accepted loss, so the operator can accept it by its name. */
  readonly isService?: boolean;
  /** Returns "" for a refusal or an empty answer, and undefined if the sides cannot be compared. */
  ask(address: HostPort): Promise<string | undefined>;
}

/** @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function compareSides(
  consul: LocalConsul,
  settings: ConsulSettings,
  key: Question["key"],
  clock: Clock,
): Promise<Findings> {
  let differing = [...(await dnsProbes(consul, settings)), ...httpProbes(consul, settings, key)].map(
    (probe) => ({ ...probe, text: "" }),
  );
  for (let round = 0; round < rounds && differing.length > 0; round++) {
    if (round > 0) await clock.sleep(followEveryMs / 2);
    const asked = differing.map(async (probe) => {
      const { at, subject, ask } = probe;
      const [ofConsul, ofHeddle] = await Promise.all(
        [at, { ...at, port: at.port + spareOffset }].map((address) => ask(address).catch(() => "")),
      );
      if (ofConsul === undefined || ofConsul === ofHeddle) return [];
      const how =
        ofConsul && ofHeddle
          ? "the two sides give different answers"
          : `only ${ofConsul ? "Consul" : "Heddle"} has an answer`;
      return { ...probe, text: `${how} for ${subject} at ${printHostPort(at)}` };
    });
    differing = (await Promise.all(asked)).flat();
  }
  const fix = "compare Heddle's tokens and listeners there with Consul's";
  return {
    obstacles: differing.flatMap(({ isService, text }) => (isService ? [] : `${text}; ${fix}`)),
    losses: differing.flatMap(({ isService, subject, text }) => (isService ? loss(subject, text) : [])),
  };
}

function addressesOf(listeners: readonly string[], { address }: ConsulSettings): HostPort[] {
  return listeners.flatMap((text) => {
    const listener = parseHostPort("an address of Consul", text);
    return isWildcard(listener)
      ? ["127.0.0.1", address].map((ip) => ({ ...listener, ip }) as HostPort)
      : listener;
  });
}

/** TCP, because Consul's answers over UDP have only some instances. The host's own services come first. */
async function dnsProbes(consul: LocalConsul, settings: ConsulSettings): Promise<Probe[]> {
  const own = await read(
    consul,
    "/v1/agent/services",
    z.record(z.string(), z.object({ Service: z.string() })),
  );
  const all = await read(consul, "/v1/catalog/services", z.record(z.string(), z.unknown()));
  const services = [...new Set([...Object.values(own).map(({ Service }) => Service), ...Object.keys(all)])]
    .filter((name) => /^[a-z\d-]{1,63}$/i.test(name) && name !== "consul")
    .slice(0, comparedNamesMax);
  const type = settings.address.includes(":") ? "AAAA" : "A";
  return addressesOf(settings.listeners.dns, settings).flatMap((at) =>
    [`${settings.node}.node`, ...services.map((name) => `${name}.service`)].map((label, index) => {
      const name = `${label}.${settings.domains[0]}`.toLowerCase();
      const ask = async ({ ip: server, port }: HostPort) => {
        const { answers } = await queryDns({
          server,
          port,
          name,
          type,
          tcp: true,
          timeoutMs: probeTimeoutMs,
        });
        // The records behind an alias come from other name servers.
        const direct = answers.filter((record) => record.name.toLowerCase() === name);
        return [...new Set(direct.map(({ data }) => JSON.stringify(data).toLowerCase()))].sort().join();
      };
      return { at, subject: name, isService: index > 0, ask };
    }),
  );
}

function httpProbes(consul: LocalConsul, settings: ConsulSettings, key: Question["key"]): Probe[] {
  const paths = ["/v1/agent/self", `/v1/catalog/node/${settings.node.toLowerCase()}`];
  const questions = [...paths, ...(key ? [`/v1/kv/${key.name}`] : [])].map((path) => ({
    path,
    hasToken: false,
  }));
  if (key) questions.push({ path: `/v1/kv/${key.name}`, hasToken: true });
  return (["http", "https"] as const).flatMap((scheme) =>
    addressesOf(settings.listeners[scheme], settings).flatMap((at) =>
      questions.map(({ path, hasToken }) => ({
        at,
        subject: `${path} ${hasToken ? "with the token of the move" : "without a token"}`,
        async ask(address: HostPort) {
          const { status, text } = await consul.askAsClient(
            `${scheme}://${printHostPort(address)}`,
            path,
            hasToken,
          );
          const json = status === 200 && parseJson(text);
          if (paths.includes(path)) return json ? "allowed" : "";
          const [entry] = Array.isArray(json) ? json : [];
          const hasChanged =
            address === at && (status === 404 || (entry && entry.ModifyIndex !== key?.index));
          return hasChanged ? undefined : entry ? `${entry.Flags} ${entry.Value}` : "";
        },
      })),
    ),
  );
}
