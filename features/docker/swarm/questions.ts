/**
 * Both ends of the question for a Swarm's networks (daemon/process/swarm-messages.ts).
 *
 * A worker knows its managers by their IDs and addresses. It asks the nodes of the fabric that have those addresses, and
 * believes only an answer with one of those IDs, because a fabric may contain several Swarms.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, faultOf, isFabricError } from "../../../base/errors/index.ts";
import { readMessage } from "../../../daemon/agent/index.ts";
import {
  type SwarmNetwork,
  swarmAnswerShape,
  swarmQuestion,
  swarmQuestionShape,
} from "../../../daemon/process/index.ts";
import type { NodeRecord } from "../../../registry/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { type Membership, readMembership, readSwarmNetworks } from "./engine-swarm.ts";

export const swarmQuestionLimits = {
  /** Nodes that a worker asks if none has the address of a manager, which may use another interface for Swarm. */
  strangersMax: 32,
  /** Names per question, which has a limited size. */
  namesMax: 100,
  /** A manager's agent answers only a few questions at once, and all workers ask after the same change. */
  attemptsMax: 8,
  pauseMaxMs: 500,
};

/** What this host knows of its Swarm's networks. */
export type SwarmNetworks =
  | { readonly kind: "known"; readonly networks: readonly SwarmNetwork[] }
  /** No manager runs an agent that knows the question. */
  | { readonly kind: "unmanaged" }
  /** This is the machine of a tenant, which asks only that tenant's machines, and none of them is a manager. */
  | { readonly kind: "forbidden" }
  | { readonly kind: "silent"; readonly reason: string };

export const leaderless = "the Swarm has no leader, or is locked";

/** @throws CONTROL_PROTOCOL, DOCKER_ENGINE_* */
export async function answerSwarmNetworks(
  engine: Pick<EngineClient, "read" | "listNetworks">,
  json: string,
): Promise<string> {
  const { names } = readMessage(swarmQuestionShape, json);
  const listed = await engine.listNetworks();
  const membership = await readMembership(engine);
  if (membership?.role === "leaderless")
    throw new FabricError(
      "DOCKER_ENGINE_ANSWER",
      `list the Swarm's networks: ${membership.failure ?? leaderless}`,
    );
  if (membership?.role !== "manager") return "null";
  const networks = await readSwarmNetworks(engine, listed, names, () => true);
  return JSON.stringify({ nodeId: membership.nodeId, networks });
}

export interface Askable {
  /** Returns the other nodes of the fabric. */
  readonly nodes: () => readonly NodeRecord[];
  readonly ask: (node: string, json: string) => Promise<string>;
  readonly clock: Clock;
}

export async function askManagers(
  fabric: Askable,
  { managers }: Membership,
  names: readonly string[],
): Promise<SwarmNetworks> {
  const nodes = fabric.nodes().filter((node) => node.fabric);
  const known = nodes.filter((node) =>
    managers.some(({ address }) => node.fabric?.underlay.some((ip) => ip === address)),
  );
  let reason: string | undefined;
  let isForbidden = false;
  for (const { name } of known.length > 0 ? known : nodes.slice(0, swarmQuestionLimits.strangersMax)) {
    try {
      const networks = await askManager(fabric, name, names, managers);
      if (networks) return { kind: "known", networks };
    } catch (error) {
      if (isOfOtherTenant(error)) isForbidden = true;
      else if (known.length > 0) reason = faultOf(error).summary;
    }
  }
  if (reason !== undefined) return { kind: "silent", reason };
  return { kind: isForbidden ? "forbidden" : "unmanaged" };
}

/** Undefined if the node is none of these managers. */
async function askManager(
  fabric: Askable,
  node: string,
  names: readonly string[],
  managers: Membership["managers"],
): Promise<SwarmNetwork[] | undefined> {
  const { namesMax } = swarmQuestionLimits;
  const networks: SwarmNetwork[] = [];
  for (let at = 0; at < names.length; at += namesMax) {
    const json = await askPatiently(fabric, node, swarmQuestion(names.slice(at, at + namesMax)));
    const answer = readMessage(swarmAnswerShape, json);
    if (!answer || !managers.some(({ nodeId }) => nodeId === answer.nodeId)) return undefined;
    networks.push(...answer.networks);
  }
  return networks;
}

async function askPatiently({ ask, clock }: Askable, node: string, json: string): Promise<string> {
  const { attemptsMax, pauseMaxMs } = swarmQuestionLimits;
  for (let attempt = 1; ; attempt++) {
    try {
      return await ask(node, json);
    } catch (error) {
      if (!isFabricError(error, "CONTROL_LIMIT") || attempt === attemptsMax) throw error;
      await clock.sleep(Math.random() * pauseMaxMs);
    }
  }
}

function isOfOtherTenant(error: unknown): boolean {
  return isFabricError(error, "CONTROL_NODE_UNREACHED") && error.details["reason"] === "tenant";
}
