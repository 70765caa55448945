/**
 * Follows a connection: the sender's node looks up the target and sends a probe, then the receiver's node checks its side.
 * Either may be this node. Both judge their own hops, so a node needs no facts of another one.
 */

import type { Trace, TraceHop, TraceRequest } from "../../../api/index.ts";
import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { Log } from "../../process/log.ts";
import { readMessage } from "../connection/questions.ts";
import { TracePace } from "./admission.ts";
import { endAt, nodeEnd } from "./ends.ts";
import type { TraceEnd } from "./facts.ts";
import { facing, findContainer } from "./find-container.ts";
import { agentHop, conclude, judgeHops, unchecked } from "./hop.ts";
import { hopKinds, probeKinds } from "./hops/index.ts";
import { hasAnswer } from "./live.ts";
import { readName, targetOf } from "./name.ts";
import {
  type NodeQuestion,
  nodeQuestion,
  type ReceiveAnswer,
  receiveAnswer,
  type SendAnswer,
  sendAnswer,
} from "./questions.ts";
import { readReceiver, readSender, type SideSources } from "./side.ts";

const loopback = parseIp("127.0.0.1");

export interface TracerOptions extends SideSources {
  readonly clock: Clock;
  readonly log: Log;
  /** Asks the agent of another node. @throws CONTROL_* */
  readonly ask: (node: string, json: string) => Promise<string>;
}

interface Caller {
  /** Probes may also go to this host itself and out of the fabric. Never true for another node. */
  readonly mayProbeHosts: boolean;
}

type SendQuestion = Extract<NodeQuestion, { kind: "send" }>;
type ReceiveQuestion = Extract<NodeQuestion, { kind: "receive" }>;

export class Tracer {
  readonly #options: TracerOptions;
  readonly #pace: TracePace;

  constructor(options: TracerOptions) {
    this.#options = options;
    this.#pace = new TracePace(options.clock);
  }

  /** @throws DAEMON_TRACE_END, DNS_INVALID_NAME, CONTROL_LIMIT */
  async trace(request: TraceRequest, caller: Caller): Promise<Trace> {
    await this.#admit(request);
    const sender = await this.#locate(request.from);
    const sent = await this.#send(sender, request, caller);
    if ("state" in sent) return { from: sender, ...conclude([sent], false) };
    const { own, other, isSilent, hops, probes, port: used } = sent;
    const received =
      other?.node === undefined
        ? undefined
        : await this.#receive(other.node, {
            own: other,
            other: own,
            isSilent,
            ...(used !== undefined && { port: used }),
          });
    const all = [...hops, ...(received?.hops ?? []), ...probes];
    const receiver = received?.own ?? other;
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
    await this.#admit(question);
    return JSON.stringify(await this.#sendHere(question, { mayProbeHosts: false }));
  }

  /** Logs after the wait, so that the pace limits the log as well. @throws CONTROL_LIMIT */
  async #admit({ from, to, port, askedBy }: Omit<SendQuestion, "kind">): Promise<void> {
    await this.#pace.wait();
    this.#options.log.info({ from, to, port, askedBy }, "tracing a connection");
  }

  /** Finds the node of the sender. @throws DAEMON_TRACE_END */
  async #locate(from: string): Promise<TraceEnd> {
    const { node, view, explain } = this.#options;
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
    const ip = name ? targetOf(name)?.ip : parseIp(from);
    const end = ip && endAt(ip, view());
    if (end?.node !== undefined) return end;
    throw new FabricError(
      "DAEMON_TRACE_END",
      ip === undefined
        ? `trace from ${JSON.stringify(from)}: no local container, node or DNS record has this name (${name?.meaning}); use the container's address`
        : `trace from ${from}: no node of the fabric has the address ${ip}; use the address of a container or node`,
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

  async #sendHere(
    { from, to, port }: Omit<SendQuestion, "kind">,
    { mayProbeHosts }: Caller,
  ): Promise<SendAnswer> {
    const { node } = this.#options;
    const container = await findContainer(from, this.#options);
    const address = container ? facing(container, {})?.address : this.#ownAddress(from);
    const facts = await readSender(
      this.#options,
      { container, address: address ?? loopback, mayProbeHosts },
      to,
      port,
    );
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

  #ownAddress(from: string): Ip | undefined {
    return isIp(from) ? parseIp(from) : nodeEnd(this.#options.node, this.#options.view())?.address;
  }

  /** A node that cannot be asked matters only if the probe got no answer. */
  async #receive(
    node: string,
    question: Omit<ReceiveQuestion, "kind">,
  ): Promise<Partial<ReceiveAnswer> & Pick<ReceiveAnswer, "hops">> {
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
      const [text = "", fix = "see `heddle status`"] = error.message.split("; ");
      return { node, hop: agentHop, ...unchecked(text, fix) };
    }
  }

  /** Names of containers are known only on their node. */
  async #addressOf(to: string): Promise<string> {
    const container = isIp(to) ? undefined : await findContainer(to, this.#options);
    return (container && facing(container, {})?.address) ?? to;
  }
}
