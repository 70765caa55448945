/** Schemas of the responses of Heddle's own API, and functions that build the responses from registry entries. */
import * as z from "zod";
import {
  addressOfNode,
  type CheckEntry,
  type KvEntry,
  type NodeEntry,
  type ServiceInstance,
  worstStatus,
} from "../../registry/index.ts";

/** A schema with an `id` in this registry appears by name in the OpenAPI document. */
export const models = z.globalRegistry;

const revision = z.int().min(0);
const texts = z.record(z.string(), z.string());
const status = z.enum(["passing", "warning", "critical"]);
const changedAtMs = z
  .number()
  .exactOptional()
  .describe("Unix time in milliseconds at which the catalog received this status; absent if unknown.");

export const errorShape = z
  .strictObject({ code: z.string(), message: z.string(), details: z.record(z.string(), z.unknown()) })
  .register(models, { id: "Error", description: "docs/reference/errors.md explains the codes." });

export const kvShape = z
  .strictObject({
    key: z.string(),
    value: z.base64(),
    flags: z.string().regex(/^\d+$/).describe("Unsigned 64-bit number in decimal."),
    lockIndex: z.int(),
    session: z.string().exactOptional(),
    ttlMs: z.int().exactOptional().describe("Time after the last write or renewal at which the key expires."),
    createRevision: revision,
    modifyRevision: revision,
  })
  .register(models, { id: "KvEntry" });

export interface FabricNode {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly alive: boolean;
  readonly ephemeral?: boolean;
  readonly tenant?: string;
  readonly zone?: string;
  readonly underlay: readonly string[];
  readonly epoch?: number;
  readonly version?: string;
  readonly capabilities?: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
}

export const nodeShape = z
  .strictObject({
    name: z.string(),
    id: z.string(),
    address: z.string(),
    alive: z.boolean(),
    ephemeral: z.boolean().exactOptional().describe("Present if the node is expected to vanish."),
    tenant: z.string().exactOptional().describe("The tenant to which the machine belongs."),
    zone: z.string().exactOptional(),
    underlay: z.array(z.string()),
    epoch: z.int().exactOptional(),
    version: z
      .string()
      .exactOptional()
      .describe("Release of its agent; absent if the node's record lacks it, until the node joins again."),
    capabilities: z.array(z.string()).exactOptional().describe("Features of that release."),
    meta: texts,
  })
  .register(models, { id: "Node" });

export const checkShape = z
  .strictObject({
    node: z.string(),
    id: z.string(),
    name: z.string(),
    status,
    output: z.string(),
    notes: z.string(),
    type: z.string(),
    serviceId: z.string().describe("Empty for a check of the node."),
    serviceName: z.string(),
    changedAtMs,
  })
  .register(models, { id: "Check" });

export const instanceShape = z
  .strictObject({
    node: z.string(),
    id: z.string(),
    name: z.string(),
    address: z.string().describe("Address of the instance, or of its node if it has none."),
    port: z.int().describe("Default port."),
    ports: z
      .array(z.strictObject({ name: z.string(), port: z.int(), isDefault: z.boolean() }))
      .exactOptional()
      .describe("Present if the instance has several ports."),
    tags: z.array(z.string()),
    meta: texts,
    weights: z.strictObject({ passing: z.int(), warning: z.int() }),
    status: status.describe("Worst status of the instance's checks and its node's checks."),
    checks: z.array(
      z.strictObject({ id: z.string(), name: z.string(), status, output: z.string(), changedAtMs }),
    ),
  })
  .register(models, { id: "Instance" });

export type KvShape = z.infer<typeof kvShape>;
export type CheckShape = z.infer<typeof checkShape>;
export type InstanceShape = z.infer<typeof instanceShape>;

export function kvOf({ key, value, flags, lockIndex, session, ttlMs, ...entry }: KvEntry): KvShape {
  return {
    key,
    value: Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64"),
    flags: String(flags),
    lockIndex,
    ...(session !== undefined && { session }),
    ...(ttlMs !== undefined && { ttlMs }),
    createRevision: entry.createIndex,
    modifyRevision: entry.modifyIndex,
  };
}

export function nodeOf(node: NodeEntry, alive: boolean): FabricNode {
  const { name, id, meta, fabric } = node;
  return {
    name,
    id,
    address: addressOfNode(node),
    alive,
    ...(fabric?.isEphemeral && { ephemeral: true }),
    ...(fabric?.tenant && { tenant: fabric.tenant }),
    meta,
    underlay: fabric?.underlay ?? [],
    ...(fabric && { zone: fabric.zone, epoch: fabric.epoch }),
    ...(fabric?.release && {
      version: fabric.release.version,
      capabilities: [...fabric.release.capabilities],
    }),
  };
}

export function checkOf(check: CheckEntry): CheckShape {
  const { node, id, name, status: state, output, notes, type, serviceId, serviceName } = check;
  return {
    node,
    id,
    name,
    status: state,
    output,
    notes,
    type,
    serviceId,
    serviceName,
    ...changeTimeOf(check),
  };
}

function changeTimeOf({ changedAtMs: atMs }: CheckEntry): Pick<CheckShape, "changedAtMs"> {
  return atMs === undefined ? {} : { changedAtMs: atMs };
}

export function instanceOf({ node, service, checks }: ServiceInstance): InstanceShape {
  const { id, name, address, port, ports, tags, meta, weights } = service;
  return {
    node: node.name,
    id,
    name,
    address: address || addressOfNode(node),
    port,
    ...(ports && { ports: ports.map((each) => ({ ...each })) }),
    tags: [...tags],
    meta: { ...meta },
    weights: { ...weights },
    status: worstStatus(checks),
    checks: checks.map((check) => ({
      id: check.id,
      name: check.name,
      status: check.status,
      output: check.output,
      ...changeTimeOf(check),
    })),
  };
}
