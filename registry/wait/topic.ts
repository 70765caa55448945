/**
 * Topics that readers can wait for. A topic changes only if an answer built from it may have changed. A write to one
 * service therefore never wakes readers of another (the index churn of hashicorp/consul#3712).
 */
import type { Ip } from "../../base/addr/index.ts";
import type { CheckStatus } from "../model.ts";

export type Topic =
  | { readonly kind: "kv"; readonly key: string }
  | { readonly kind: "kvPrefix"; readonly prefix: string }
  /** Instances of one service, with their checks, and the records, checks and liveness of their nodes. */
  | { readonly kind: "service"; readonly name: string }
  /** Instances that represent one service in a mesh; changes like `service`. */
  | { readonly kind: "connect"; readonly name: string }
  /** Instances that meet the need for a resource; changes like `service`. */
  | { readonly kind: "resource"; readonly path: string }
  /** Names of all services and their tags. */
  | { readonly kind: "services" }
  /** Records of all instances and of their nodes. */
  | { readonly kind: "instances" }
  /** Records of all nodes. */
  | { readonly kind: "nodes" }
  /** One node's record, services, checks and liveness. */
  | { readonly kind: "node"; readonly name: string }
  | { readonly kind: "nodeChecks"; readonly node: string }
  /** Checks that belong to one service. */
  | { readonly kind: "serviceChecks"; readonly service: string }
  | { readonly kind: "checks"; readonly state: CheckStatus | "any" }
  | { readonly kind: "session"; readonly id: string }
  /**
   * The TTL and the ending mark of a session. Its node and checks, which also decide its end, have their own topics.
   */
  | { readonly kind: "sessionEnd"; readonly id: string }
  | { readonly kind: "sessions" }
  /** User events. */
  | { readonly kind: "events" }
  /** Prepared queries. */
  | { readonly kind: "queries" }
  /** Network policies, also those of Kubernetes. */
  | { readonly kind: "networkPolicies" }
  /** Tokens and policies. */
  | { readonly kind: "acl" }
  /** The servers whose majority confirms reads. */
  | { readonly kind: "seats" }
  /** Coordinates of all nodes, or of one. */
  | { readonly kind: "coordinates" }
  | { readonly kind: "nodeCoordinates"; readonly node: string }
  | { readonly kind: "nodeSessions"; readonly node: string }
  /** Nodes and instances that have this address. */
  | { readonly kind: "address"; readonly ip: Ip };

/** Returns equal keys for equal topics. Names of nodes and services are case-insensitive, as in DNS. */
export function topicKey(topic: Topic): string {
  switch (topic.kind) {
    case "kv":
      return `kv:${topic.key}`;
    case "kvPrefix":
      return `kvPrefix:${topic.prefix}`;
    case "service":
      return `service:${topic.name.toLowerCase()}`;
    case "connect":
      return `connect:${topic.name.toLowerCase()}`;
    case "resource":
      return `resource:${topic.path}`;
    case "services":
    case "instances":
    case "nodes":
    case "sessions":
    case "events":
    case "queries":
    case "networkPolicies":
    case "acl":
    case "seats":
    case "coordinates":
      return topic.kind;
    case "session":
    case "sessionEnd":
      return `${topic.kind}:${topic.id}`;
    case "nodeCoordinates":
      return `nodeCoordinates:${topic.node.toLowerCase()}`;
    case "nodeSessions":
      return `nodeSessions:${topic.node.toLowerCase()}`;
    case "node":
      return `node:${topic.name.toLowerCase()}`;
    case "nodeChecks":
      return `nodeChecks:${topic.node.toLowerCase()}`;
    case "serviceChecks":
      return `serviceChecks:${topic.service.toLowerCase()}`;
    case "checks":
      return `checks:${topic.state}`;
    case "address":
      return `address:${topic.ip}`;
    default:
      return topic satisfies never;
  }
}

export type SessionTopic = Extract<Topic, { kind: "session" | "sessions" | "nodeSessions" | "sessionEnd" }>;
