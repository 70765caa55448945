/**
 * Encodes catalog records as JSON in UTF-8. The encoding is canonical (fixed field order, sorted maps), so that equal
 * records have equal bytes and one comparison detects a change. Decoding never throws: it returns undefined for
 * invalid records, and the reader counts them as damaged.
 */
import * as z from "zod";
import { type Cidr, type Ip, isIp, type Mac, parseCidr } from "../base/addr/index.ts";
import { isNestedDeeper } from "../base/files/index.ts";
import { encodeRecord } from "../store/index.ts";
import { defaultAgentLimits } from "./agent/definition.ts";
import { coordinateDimensions } from "./coordinate/coordinate.ts";
import type {
  CheckRecord,
  CoordinateRecord,
  EventRecord,
  NodeRecord,
  QueryRecord,
  ServiceRecord,
  SessionRecord,
} from "./model.ts";
import type { AssignedOffset } from "./service-addresses/address-plan.ts";

const ip = z.custom<Ip>((value) => typeof value === "string" && isIp(value));
const mac = z.custom<Mac>(
  (value) => typeof value === "string" && /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(value),
);
const texts = z.array(z.string()).default([]);
const textMap = z.record(z.string(), z.string()).default({});
const text = z.string().default("");
const port = z.int().min(0).max(65_535);

export const cidrSchema = z.custom<Cidr>((value) => typeof value === "string" && isCidr(value));

const assignedOffsetSchema = z.object({
  name: z.string().min(1),
  offset: z.int().min(1),
  goneAtMs: z.number().optional(),
  tenant: z.string().optional(),
});

const wireguardSchema = z.object({
  publicKey: z.string(),
  port,
  isRelay: z.boolean(),
  isRelayRefused: z.literal(true).exactOptional(),
  publicAddress: z.object({ ip, port }).exactOptional(),
});

export const nodeSchema = z.object({
  name: z.string().min(1),
  id: z.string(),
  address: ip,
  hostName: z.string().exactOptional(),
  datacenter: z.string(),
  meta: textMap,
  taggedAddresses: textMap,
  fabric: z
    .object({
      zone: z.string(),
      underlay: z.array(ip),
      vtepMac: mac,
      vxlanPort: port,
      wireguard: wireguardSchema.exactOptional(),
      release: z.object({ version: z.string(), capabilities: texts }).exactOptional(),
      isRevoked: z.literal(true).exactOptional(),
      isDisplaced: z.literal(true).exactOptional(),
      isEphemeral: z.literal(true).exactOptional(),
      tenant: z.string().exactOptional(),
      epoch: z.int(),
    })
    .exactOptional(),
});

export const serviceSchema = z.object({
  node: z.string().min(1),
  id: z.string().min(1),
  name: z.string().min(1),
  kind: text,
  tags: texts,
  address: text,
  port: port.default(0),
  ports: z.array(z.object({ name: z.string().min(1), port, isDefault: z.boolean() })).exactOptional(),
  meta: textMap,
  weights: z.object({ passing: z.int(), warning: z.int() }).default({ passing: 1, warning: 1 }),
  enableTagOverride: z.boolean().default(false),
  taggedAddresses: z.record(z.string(), z.object({ address: z.string(), port: port.default(0) })).default({}),
  proxy: z
    .record(z.string(), z.unknown())
    .refine((proxy) => !isNestedDeeper(proxy, defaultAgentLimits.proxyDepthMax))
    .exactOptional(),
  connectNative: z.literal(true).exactOptional(),
  locality: z.object({ region: text, zone: text }).exactOptional(),
  socketPath: z.string().exactOptional(),
});

export const checkSchema = z.object({
  node: z.string().min(1),
  id: z.string().min(1),
  name: text,
  status: z.enum(["passing", "warning", "critical"]),
  notes: text,
  output: text,
  serviceId: text,
  serviceName: text,
  serviceTags: texts,
  type: text,
  interval: text,
  timeout: text,
  externalProbe: z
    .record(z.string(), z.union([z.string(), z.number(), z.boolean(), texts, z.record(z.string(), texts)]))
    .exactOptional(),
  changedAtMs: z.number().exactOptional(),
});

const sessionSchema = z.object({
  id: z.string().min(1),
  name: text,
  node: z.string().min(1),
  behavior: z.enum(["release", "delete"]),
  lockDelayMs: z.number().min(0),
  ttl: text,
  nodeChecks: texts,
  serviceChecks: texts,
  legacyChecks: z.array(z.string()).exactOptional(),
  lease: z.string().exactOptional(),
  tenant: z.string().exactOptional(),
  ending: z.boolean().default(false),
});

const eventSchema = z.object({
  id: z.string().min(1),
  name: z.string(),
  payload: text,
  nodeFilter: text,
  serviceFilter: text,
  tagFilter: text,
  serviceNodes: z.array(z.string()).exactOptional(),
});

const querySchema = z.object({
  id: z.string().min(1),
  name: text,
  session: text,
  template: z
    .object({ kind: z.literal("name_prefix_match"), regexp: text, removeEmptyTags: z.boolean() })
    .exactOptional(),
  inactiveTemplate: z.object({ regexp: text, removeEmptyTags: z.boolean() }).exactOptional(),
  service: z.string().min(1),
  connect: z.boolean().default(false),
  onlyPassing: z.boolean().default(false),
  tags: texts,
  nodeMeta: textMap,
  serviceMeta: textMap,
  ignoreCheckIds: texts,
  near: text,
  failoverNearestN: z.number().default(0),
  failoverDatacenters: texts,
  failoverTargets: z
    .array(
      z.object({
        peer: text,
        datacenter: text,
        service: z.string().exactOptional(),
        tags: z.array(z.string()).exactOptional(),
      }),
    )
    .default([]),
  dnsTtlMs: z.number().min(0).default(0),
});

const coordinateSchema = z.object({
  node: z.string().min(1),
  segment: text,
  coordinate: z.object({
    vector: z.array(z.number()).length(coordinateDimensions),
    error: z.number(),
    adjustment: z.number(),
    height: z.number(),
  }),
});

const decoder = new TextDecoder("utf-8", { fatal: true });

export function encodeNode(node: NodeRecord): Uint8Array {
  const { fabric } = node;
  return encodeRecord({
    name: node.name,
    id: node.id,
    address: node.address,
    ...(node.hostName !== undefined && { hostName: node.hostName }),
    datacenter: node.datacenter,
    meta: sorted(node.meta),
    taggedAddresses: sorted(node.taggedAddresses),
    ...(fabric && {
      fabric: {
        zone: fabric.zone,
        underlay: fabric.underlay,
        vtepMac: fabric.vtepMac,
        vxlanPort: fabric.vxlanPort,
        ...(fabric.wireguard && { wireguard: fabric.wireguard }),
        ...(fabric.release && { release: fabric.release }),
        ...(fabric.isRevoked && { isRevoked: true }),
        ...(fabric.isDisplaced && { isDisplaced: true }),
        ...(fabric.isEphemeral && { isEphemeral: true }),
        ...(fabric.tenant && { tenant: fabric.tenant }),
        epoch: fabric.epoch,
      },
    }),
  });
}

export function encodeService(service: ServiceRecord): Uint8Array {
  return encodeRecord({
    node: service.node,
    id: service.id,
    name: service.name,
    kind: service.kind,
    tags: service.tags,
    address: service.address,
    port: service.port,
    ...(service.ports && {
      ports: service.ports.map(({ name, port, isDefault }) => ({ name, port, isDefault })),
    }),
    meta: sorted(service.meta),
    weights: { passing: service.weights.passing, warning: service.weights.warning },
    enableTagOverride: service.enableTagOverride,
    taggedAddresses: sorted(service.taggedAddresses),
    ...(service.proxy && { proxy: service.proxy }),
    ...(service.connectNative && { connectNative: true }),
    ...(service.locality && { locality: { region: service.locality.region, zone: service.locality.zone } }),
    ...(service.socketPath && { socketPath: service.socketPath }),
  });
}

export function encodeCheck(check: CheckRecord): Uint8Array {
  return encodeRecord({
    node: check.node,
    id: check.id,
    name: check.name,
    status: check.status,
    notes: check.notes,
    output: check.output,
    serviceId: check.serviceId,
    serviceName: check.serviceName,
    serviceTags: check.serviceTags,
    type: check.type,
    interval: check.interval,
    timeout: check.timeout,
    ...(check.externalProbe && { externalProbe: sorted(check.externalProbe) }),
    changedAtMs: check.changedAtMs,
  });
}

/** Field order is not canonical, because encoded sessions are never compared. */
export function encodeSession(session: SessionRecord): Uint8Array {
  return encodeRecord(session);
}

export function decodeSession(bytes: Uint8Array): SessionRecord | undefined {
  return decode(sessionSchema, bytes);
}

export function encodeEvent(event: EventRecord): Uint8Array {
  return encodeRecord(event);
}

export function decodeEvent(bytes: Uint8Array): EventRecord | undefined {
  return decode(eventSchema, bytes);
}

export function encodeQuery(query: QueryRecord): Uint8Array {
  return encodeRecord(query);
}

export function decodeQuery(bytes: Uint8Array): QueryRecord | undefined {
  return decode(querySchema, bytes);
}

export function encodeCoordinate({ node, segment, coordinate }: CoordinateRecord): Uint8Array {
  const { vector, error, adjustment, height } = coordinate;
  return encodeRecord({ node, segment, coordinate: { vector, error, adjustment, height } });
}

export function decodeCoordinate(bytes: Uint8Array): CoordinateRecord | undefined {
  return decode(coordinateSchema, bytes);
}

export function encodeAssignedOffset(assigned: AssignedOffset): Uint8Array {
  return encodeRecord(assigned);
}

export function decodeAssignedOffset(bytes: Uint8Array): AssignedOffset | undefined {
  return decode(assignedOffsetSchema, bytes);
}

export function encodeServiceRanges(ranges: readonly Cidr[]): Uint8Array {
  return encodeRecord(ranges);
}

export function decodeServiceRanges(bytes: Uint8Array): readonly Cidr[] | undefined {
  return decode(z.array(cidrSchema), bytes);
}

export function decodeNode(bytes: Uint8Array): NodeRecord | undefined {
  return decode(nodeSchema, bytes);
}

export function decodeService(bytes: Uint8Array): ServiceRecord | undefined {
  return decode(serviceSchema, bytes);
}

export function decodeCheck(bytes: Uint8Array): CheckRecord | undefined {
  return decode(checkSchema, bytes);
}

function isCidr(value: string): boolean {
  try {
    return parseCidr(value) === value;
  } catch {
    return false;
  }
}

export function decode<T>(schema: z.ZodType<T>, bytes: Uint8Array): T | undefined {
  let json: unknown;
  try {
    json = JSON.parse(decoder.decode(bytes));
  } catch {
    return undefined;
  }
  return schema.safeParse(json).data;
}

function sorted<T>(map: Readonly<Record<string, T>>): Record<string, T> {
  return Object.fromEntries(Object.entries(map).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)));
}
