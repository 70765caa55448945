/**
 * Answers a question like the server and explains the answer. It uses the general path itself, with a catalog and a
 * forwarder that record their use, so the explanation always matches the answer. The reply is first created without a
 * size limit, as for TCP, and then truncated for the client's transport. Rate limits and cookies depend on earlier
 * queries and are left out.
 */

import type { Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { type CatalogReader, placeOf, type ServiceInstance } from "../catalog/catalog-reader.ts";
import { type Choice, isNamed } from "../catalog/choose-instances.ts";
import { tasksPrefix } from "../resolver/neighbour-addresses.ts";
import type { ResolverOptions } from "../resolver/resolver.ts";
import { Resolvers } from "../resolver/resolvers.ts";
import { Exchange, type ExchangeOptions, type Forwarder } from "../serve/exchange.ts";
import { ignoreAnswer, type LookupGuard } from "../serve/lookup-guard.ts";
import { encodeShuffled } from "../serve/order.ts";
import { plainUdpBytesMax, replyBytesMax } from "../serve/reply.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import { emptyMessage, type Message } from "../wire/message.ts";
import { classIn, rcodeName, rcodes, typeName } from "../wire/numbers.ts";
import type { ExplainedChoice, ExplainQuestion, Explanation } from "./explanation.ts";
import { meaningOf, outcomeOf, parseName, recordText, ttlReasonOf, ttlSeconds } from "./meaning.ts";
import { type Lookup, observedCatalog } from "./observed-catalog.ts";

export interface ExplainParts {
  readonly resolver: ResolverOptions;
  readonly exchange: Omit<ExchangeOptions, "resolvers" | "cache" | "onReply" | "onFailure">;
  readonly isCached: (query: Message, client: Ip) => boolean;
  readonly clock: Clock;
}

/** @throws DNS_INVALID_NAME */
export async function explain(request: ExplainQuestion, parts: ExplainParts): Promise<Explanation> {
  const lookups: Lookup[] = [];
  const choices: ExplainedChoice[] = [];
  const forwards: { name: string; tookMs: number; failed: boolean }[] = [];
  const upstreamRcodes = new Set<number>();
  const ignored = new Set<string>();
  let failure: string | undefined;
  const verdicts = new Set<string>();
  const { clock } = parts;
  const resolvers = new Resolvers({
    ...parts.resolver,
    catalog: observedCatalog(parts.resolver.catalog, clock, (lookup) => lookups.push(lookup)),
    onChoice: (choice) => choices.push(explainedChoice(choice)),
    onIgnored: (reason) => ignored.add(reason),
  });
  const exchange = new Exchange({
    ...parts.exchange,
    resolvers,
    forwarderOf(client) {
      const forwarder = parts.exchange.forwarderOf(client);
      return forwarder && watched(forwarder, clock, forwards, upstreamRcodes);
    },
    guard: parts.exchange.guard && dryRun(parts.exchange.guard, verdicts),
    cache: { mark: () => 0, offer: () => undefined },
    onReply: () => undefined,
    onFailure: (_question, error) => {
      failure = messageOf(error);
    },
  });
  const query = queryOf(request);
  const bytes = await exchange.handle(encodeMessage(query), { ip: request.client, transport: "tcp" });
  const fullReply = decodeMessage(bytes ?? encodeMessage(query));
  const limitBytes = replyBytesMax(query, request.transport, parts.exchange.facts);
  const sent = decodeMessage(truncate(fullReply, limitBytes, parts.resolver.random));
  const isNeighbour = lookups.some(({ source, found }) => source.startsWith("container/") && found);
  const { parsed, ttlReason } = parseName(request.name, resolvers.common, isNeighbour);
  const isTasks = parsed.dialect === "none" && request.name.toLowerCase().startsWith(tasksPrefix);
  if (isTasks && !resolvers.common.isContainer(request.client))
    ignored.add(
      "only a container can look up tasks.NAME, so pass the address of one on this node with --client",
    );
  const isForwarded = forwards.length > 0 && !fullReply.authoritative;
  const since = parts.exchange.staleSinceMs();
  const hidden = await hiddenIn(lookups, parts.resolver.catalog);
  const isBlocked = verdicts.has("refused");
  const audited = verdicts.has("audited")
    ? ["warning: a network policy in audit mode would refuse this query"]
    : [];
  const facts = {
    typeName: typeName(request.type),
    parsed,
    lookups,
    choices,
    failure,
    hidden,
    forwarded: isForwarded,
    isRelayed: isForwarded && upstreamRcodes.has(fullReply.rcode),
    isBlocked,
    isStale: since !== undefined,
  };
  return {
    question: {
      name: request.name,
      type: facts.typeName,
      client: request.client,
      transport: request.transport,
      ednsBytes: request.ednsBytes,
    },
    parsed,
    lookups,
    ...(since !== undefined && { staleForMs: Math.max(0, clock.wallMs() - since) }),
    ...(hidden.length > 0 && { hidden }),
    choices,
    path: {
      kind: isBlocked && !fullReply.authoritative ? "refused" : pathOf(fullReply, isForwarded),
      forwards,
      ready: parts.isCached(query, request.client),
    },
    ttl: {
      seconds: ttlSeconds(fullReply),
      reason: ttlReasonOf(fullReply, ttlReason, isForwarded, since !== undefined),
    },
    order: orderOf(fullReply),
    size: {
      wholeBytes: bytes?.length ?? 0,
      limitBytes,
      limitReason: limitReason(request, limitBytes),
      answers: fullReply.answers.length,
      answersSent: sent.answers.length,
      truncated: sent.truncated,
    },
    reply: {
      rcode: rcodeName(sent.rcode),
      outcome: outcomeOf(fullReply),
      meaning: [meaningOf(fullReply, facts), ...hidden, ...ignored, ...audited].join("; "),
      answers: sent.answers.map(recordText),
      authorities: sent.authorities.map(recordText),
      additionals: sent.additionals.map(recordText),
    },
  };
}

/** Returns the reasons why the catalog withheld results of these lookups. */
async function hiddenIn(lookups: readonly Lookup[], catalog: CatalogReader): Promise<readonly string[]> {
  const answered = lookups.filter(({ found }) => found !== undefined);
  const reasons = await Promise.all(answered.map(async ({ source }) => catalog.whyHidden?.(source)));
  return [...new Set(reasons.filter((reason) => reason !== undefined))];
}

function queryOf({ name, type, ednsBytes }: ExplainQuestion): Message {
  return {
    ...emptyMessage,
    recursionDesired: true,
    questions: [{ name, type, class: classIn }],
    ...(ednsBytes > 0 && { edns: { udpBytes: ednsBytes, version: 0, dnssecOk: false, options: [] } }),
  };
}

function hasAlias({ answers }: Message): boolean {
  return answers.some(({ data }) => data.kind === "CNAME");
}

function truncate(fullReply: Message, limitBytes: number, random: () => number): Uint8Array {
  return hasAlias(fullReply)
    ? encodeMessage(fullReply, limitBytes)
    : encodeShuffled(fullReply, limitBytes, random);
}

function explainedChoice({ judgement, named }: Choice): ExplainedChoice {
  const { verdicts, panic, panicThreshold } = judgement;
  const given = new Set(named);
  const instances = [...verdicts].map(([instance, verdict]) => ({
    node: instance.node,
    id: instance.id ?? "",
    address: addressText(instance),
    port: instance.port,
    status: instance.status,
    verdict: isNamed(verdict) && !given.has(instance) ? ("subset" as const) : verdict,
    failing: instance.failing ?? [],
  }));
  return { instances, panic, panicThreshold };
}

function addressText(instance: ServiceInstance): string {
  const place = placeOf(instance);
  return place.kind === "host" ? place.name : (place.addresses[0] ?? "");
}

function watched(
  forwarder: Forwarder,
  clock: Clock,
  forwards: { name: string; tookMs: number; failed: boolean }[],
  upstreamRcodes: Set<number>,
): Forwarder {
  return {
    returned: (query) => forwarder.returned(query),
    hasServerFor: (name) => forwarder.hasServerFor(name),
    asksResolved: (name) => forwarder.asksResolved(name),
    claims: (name) => forwarder.claims(name),
    async forward(question, bits) {
      const startMs = clock.monotonicMs();
      const done = (failed: boolean) =>
        forwards.push({ name: question.name, tookMs: clock.monotonicMs() - startMs, failed });
      try {
        const reply = await forwarder.forward(question, bits);
        upstreamRcodes.add(reply.message.rcode);
        done(false);
        return reply;
      } catch (error) {
        done(true);
        throw error;
      }
    },
  };
}

/** An explanation is no lookup by the client, so it must not admit addresses or count as refused. */
function dryRun(guard: LookupGuard, verdicts: Set<string>): LookupGuard {
  return {
    judge: (client, name) => guard.judge(client, name),
    async begin(client, name) {
      const verdict = await guard.judge(client, name);
      verdicts.add(verdict);
      return verdict === "refused" ? undefined : ignoreAnswer;
    },
  };
}

function pathOf(fullReply: Message, isForwarded: boolean): Explanation["path"]["kind"] {
  if (fullReply.rcode === rcodes.SERVFAIL) return "failed";
  if (fullReply.rcode === rcodes.REFUSED && !isForwarded) return "refused";
  return isForwarded ? "forwarded" : "own";
}

function orderOf(fullReply: Message): string {
  if (fullReply.answers.length < 2) return "fewer than two answers";
  return hasAlias(fullReply)
    ? "the CNAME first, then the records of its target"
    : "shuffled for each query unless sorted by proximity; a truncated reply always keeps the same answers";
}

function limitReason({ transport, ednsBytes }: ExplainQuestion, limitBytes: number): string {
  if (transport === "tcp") return "TCP";
  if (ednsBytes === 0) return `UDP without EDNS: ${plainUdpBytesMax} bytes`;
  return limitBytes === ednsBytes ? "the client's EDNS buffer size" : "the server's maximum UDP size";
}
