/**
 * Follows a connection: the sender's node looks up the target and sends a probe, then the receiver's node checks its side.
 * Either may be this node. Both judge their own hops, so a node needs no facts of another one.
 */
import type { TraceCaller as Caller, Trace, TraceHop, TraceRequest } from "../../api/index.ts";
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { readMessage } from "../../daemon/agent/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import { readSourceDrops, type SourceDrops } from "../../overlay/index.ts";
import { TracePace } from "./admission.ts";
import { endAt, nodeEnd } from "./ends.ts";
import type { TraceEnd } from "./facts.ts";
import { facing, findContainer } from "./find-container.ts";
import { agentHop, conclude, judgeHops, unchecked } from "./hop.ts";
import { beyondPeer } from "./hops/ends.ts";
import { hopKinds, probeKinds } from "./hops/index.ts";
import { judgeSourceDrops, sourcesHop } from "./hops/sources.ts";
import { fromHostBridge } from "./host-bridge.ts";
import { hasAnswer } from "./live.ts";
import { readName, targetsOf } from "./name.ts";
import {
  type NodeQuestion,
  nodeQuestion,
  type ReceiveAnswer,
  receiveAnswer,
  type SendAnswer,
  sendAnswer,
  sourceDropsAnswer,
} from "./questions.ts";
import { readReceiver, readSender, repeatProbe, type Sender, type SideSources } from "./side.ts";
import type { TargetSources } from "./target.ts";

const loopback = parseIp("127.0.0.1");

export interface TracerOptions extends SideSources {
  readonly clock: Clock;
  readonly log: Log;
  /** Asks the agent of another node. @throws CONTROL_* */
  readonly ask: (node: string, json: string) => Promise<string>;
  /** Shared by the tracers of one node. */
  readonly pace?: TracePace;
  /** Checks the receiver in place of this tracer. */
  readonly receive?: Tracer["receive"];
}

type SendQuestion = Extract<NodeQuestion, { kind: "send" }>;
type AgainQuestion = Extract<NodeQuestion, { kind: "send-again" }>;
type ReceiveQuestion = Extract<NodeQuestion, { kind: "receive" }>;

export class Tracer {
  readonly #options: TracerOptions;
  readonly #pace: TracePace;

  constructor(options: TracerOptions) {
    this.#options = options;
    this.#pace = options.pace ?? new TracePace(options.clock);
  }

  /** @throws DAEMON_TRACE_END, DNS_INVALID_NAME, CONTROL_LIMIT, REGISTRY_PERMISSION_DENIED */
  async trace(request: TraceRequest, caller: Caller): Promise<Trace> {
    await this.#admit(request);
    for (const end of [request.from, request.to])
      caller.assertReadable?.(await sourcesOfEnd(this.#options, end));
    const isAttached = (await findContainer(request.from, this.#options)) !== undefined;
    const refused = !isAttached && (await fromHostBridge(this.#options, request));
    if (refused) return refused;
    const sender = await this.#locate(request.from);
    const sent = await this.#send(sender, request, caller);
    if ("state" in sent) return { from: sender, ...conclude([sent], false) };
    const { own, other, isSilent, hops, probes, port: used } = sent;
    const received =
      other?.node === undefined
        ? undefined
        : await this.receive(other.node, {
            own: other,
            other: own,
            isSilent,
            ...(used !== undefined && { port: used }),
          });
    const seen = [...hops, ...(received?.hops ?? [])];
    const isUnexplained = isSilent && !seen.some(({ hop, state }) => state === "failed" || hop === agentHop);
    const drops = isUnexplained ? await this.#findSourceDrops(sent, caller) : [];
    // A peer has a smaller MTU than containers, and its gateway tells their TCP and UDP so.
    const hasPeer = seen.some(({ hop }) => hop === "peer");
    const receiver = received?.own ?? other;
    const all = beyondPeer(hops, receiver) ?? [
      ...seen,
      ...drops,
      ...probes.filter(({ hop }) => !hasPeer || hop !== "size"),
    ];
    return {
      from: own,
      ...(receiver && { to: receiver }),
      ...(used !== undefined && { port: used }),
      ...conclude(all, isSilent),
    };
  }

  /** Answers another node. @throws CONTROL_PROTOCOL, DAEMON_TRACE_END, DNS_INVALID_NAME */
  async answer(json: string): Promise<string> {
    const question = readMessage(nodeQuestion, json);
    if (question.kind === "receive") return JSON.stringify(await this.#receiveHere(question));
    if (question.kind === "source-drops") return JSON.stringify(await readSourceDrops(this.#options.kernel));
    await this.#admit(question);
    const caller = { mayProbeHosts: false };
    if (question.kind === "send") return JSON.stringify(await this.#sendHere(question, caller));
    await this.#sendAgainHere(question, caller);
    return "{}";
  }

  /** Logs after the wait, so that the pace limits the log as well. @throws CONTROL_LIMIT */
  async #admit({ from, to, port, askedBy }: Omit<SendQuestion, "kind">): Promise<void> {
    await this.#pace.wait();
    this.#options.log.info({ from, to, port, askedBy }, "tracing a connection");
  }

  /** Finds the node of the sender. @throws DAEMON_TRACE_END */
  async #locate(from: string): Promise<TraceEnd> {
    const { node, view, explain, whyOutdated } = this.#options;
    const container = await findContainer(from, this.#options);
    const found = container && facing(container, {});
    if (container && found)
      return {
        kind: "container",
        address: found.address,
        node,
        container: container.name,
        network: found.own.network,
      };
    const known = nodeEnd(from, view());
    if (known) return known;
    const name = isIp(from) ? undefined : await readName(from, loopback, explain);
    const ip = name ? targetsOf(name)[0]?.ip : parseIp(from);
    const end = ip && endAt(ip, view());
    if (end?.node !== undefined) return end;
    const [cause, fix] =
      ip === undefined
        ? [
            `no local container, node or DNS record has this name (${name?.meaning})`,
            "use the container's address",
          ]
        : [`no node of the fabric has the address ${ip}`, "use the address of a container or node"];
    const outdated = whyOutdated();
    throw new FabricError(
      "DAEMON_TRACE_END",
      `trace from ${ip === undefined ? JSON.stringify(from) : from}: ${
        outdated === undefined
          ? `${cause}; ${fix}`
          : `unknown here, but ${outdated}; run the trace on its node`
      }`,
    );
  }

  /** Returns a hop if the node of the sender cannot be asked. */
  async #send(
    { node = "", address }: TraceEnd,
    request: Omit<SendQuestion, "kind">,
    caller: Caller,
  ): Promise<SendAnswer | TraceHop> {
    if (node === this.#options.node) return await this.#sendHere(request, caller);
    const to = await this.#addressOf(request.to);
    const question: SendQuestion = {
      ...request,
      kind: "send",
      from: address,
      to,
      askedBy: this.#options.node,
    };
    const answer = await this.#ask(node, question);
    return typeof answer === "string" ? readMessage(sendAnswer, answer) : { ...answer, state: "failed" };
  }

  async #sendHere({ from, to, port }: Omit<SendQuestion, "kind">, caller: Caller): Promise<SendAnswer> {
    const { node } = this.#options;
    const facts = await readSender(this.#options, await this.#senderAt(from, caller), to, port);
    const { own, other, port: used, live } = facts;
    return {
      own,
      ...(other && { other }),
      ...(used !== undefined && { port: used }),
      isSilent: live !== undefined && !hasAnswer(live.result),
      hops: judgeHops(hopKinds, node, facts),
      probes: judgeHops(probeKinds, node, facts),
    };
  }

  async #sendAgainHere({ from, to, port }: AgainQuestion, caller: Caller): Promise<void> {
    await repeatProbe(this.#options, await this.#senderAt(from, caller), to, port);
  }

  async #senderAt(from: string, { mayProbeHosts }: Caller): Promise<Sender> {
    const container = await findContainer(from, this.#options);
    const address = container ? facing(container, {})?.address : this.#ownAddress(from);
    return { container, address: address ?? loopback, mayProbeHosts };
  }

  /** Repeats a silent probe, and compares the counters of the source rules on both nodes. */
  async #findSourceDrops({ own, other, port }: SendAnswer, caller: Caller): Promise<TraceHop[]> {
    const { node: self } = this.#options;
    const { node: sender = self, address: from } = own;
    if (!other) return [];
    const nodes = [...new Set([sender, other.node ?? sender])];
    const read = () => Promise.all(nodes.map((node) => this.#sourceDropsOf(node)));
    const before = await read();
    const again = {
      kind: "send-again",
      from,
      to: other.address,
      askedBy: self,
      ...(port && { port }),
    } as const;
    if (sender === self) await this.#sendAgainHere(again, caller);
    else if (typeof (await this.#ask(sender, again)) !== "string") before.fill(undefined);
    const after = await read();
    return nodes.flatMap((node, index) => {
      const first = before[index];
      const second = after[index];
      const finding =
        first && second
          ? judgeSourceDrops(first, second)
          : unchecked(
              "the counters of the source rules could not be compared",
              "see `nft list table inet heddle`",
            );
      return finding ? [{ node, hop: sourcesHop, ...finding }] : [];
    });
  }

  /** Returns undefined if nft fails, or if the node does not answer. */
  async #sourceDropsOf(node: string): Promise<readonly SourceDrops[] | undefined> {
    const { node: self, kernel, ask } = this.#options;
    try {
      if (node === self) return await readSourceDrops(kernel);
      return readMessage(sourceDropsAnswer, await ask(node, JSON.stringify({ kind: "source-drops" })));
    } catch (error) {
      if (isFabricError(error)) return undefined;
      throw error;
    }
  }

  #ownAddress(from: string): Ip | undefined {
    return isIp(from) ? parseIp(from) : nodeEnd(this.#options.node, this.#options.view())?.address;
  }

  /** A node that cannot be asked matters only if the probe got no answer. */
  async receive(
    node: string,
    question: Omit<ReceiveQuestion, "kind">,
  ): Promise<Partial<ReceiveAnswer> & Pick<ReceiveAnswer, "hops">> {
    if (this.#options.receive) return await this.#options.receive(node, question);
    if (node === this.#options.node) return await this.#receiveHere(question);
    const answer = await this.#ask(node, { ...question, kind: "receive" });
    return typeof answer === "string" ? readMessage(receiveAnswer, answer) : { hops: [answer] };
  }

  async #receiveHere(question: Omit<ReceiveQuestion, "kind">): Promise<ReceiveAnswer> {
    const facts = await readReceiver(this.#options, question);
    return { own: facts.own, hops: judgeHops(hopKinds, this.#options.node, facts) };
  }

  /** Returns the answer as JSON, or a warning. */
  async #ask(node: string, question: NodeQuestion): Promise<string | TraceHop> {
    try {
      return await this.#options.ask(node, JSON.stringify(question));
    } catch (error) {
      if (!isFabricError(error) || !error.code.startsWith("CONTROL_")) throw error;
      const { summary: text, fix = "see `heddle status`" } = error;
      return { node, hop: agentHop, ...unchecked(text, fix) };
    }
  }

  /** Names of containers are known only on their node. */
  async #addressOf(to: string): Promise<string> {
    const container = isIp(to) ? undefined : await findContainer(to, this.#options);
    return (container && facing(container, {})?.address) ?? to;
  }
}

/**
 * Finds the entries of the catalog that a trace would show, so that the caller's right on them is checked first.
 * Returns the sources behind one end, such as `service/web`; none for a container or a node.
 */
async function sourcesOfEnd(node: TargetSources, end: string): Promise<readonly string[]> {
  if (nodeEnd(end, node.view()) || (await findContainer(end, node))) return [];
  const sources: string[] = [];
  const explain: TargetSources["explain"] = async (question) => {
    const explanation = await node.explain(question);
    sources.push(...explanation.lookups.map(({ source }) => source));
    return explanation;
  };
  const { addresses } = isIp(end)
    ? { addresses: [parseIp(end)] }
    : await readName(end, parseIp("127.0.0.1"), explain).catch((error: unknown) => {
        // The sender's node may have a container of this name.
        if (isFabricError(error, "DNS_INVALID_NAME")) return { addresses: [] };
        throw error;
      });
  for (const [name, service] of node.services.byName)
    if (addresses.some((address) => service.addresses.includes(address)))
      sources.push(`service-address/${decodeURIComponent(name)}`);
  return sources;
}
