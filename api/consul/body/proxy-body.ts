/**
 * Gives `Proxy` of a registration Consul's spelling and shapes at every level, and checks its types. Typed clients decode it
 * as part of each list of services, so one wrong shape would make the whole list unreadable for them.
 *
 * Source: `AgentServiceConnectProxyConfig` of Consul's Go client.
 */
import type { BodyFields } from "../../http/body-fields.ts";
import { isEmpty, present } from "./field-rules.ts";

/** `opaque` is an object whose content belongs to the proxy. `[Block]` is a list of such blocks. */
type Shape = "text" | "texts" | "integer" | "boolean" | "opaque" | Block | [Block];
interface Block {
  readonly [field: string]: Shape;
}

const meshGateway: Block = { Mode: "text" };
const upstream: Block = {
  DestinationType: "text",
  DestinationPartition: "text",
  DestinationNamespace: "text",
  DestinationPeer: "text",
  DestinationName: "text",
  DestinationPort: "text",
  Datacenter: "text",
  LocalBindAddress: "text",
  LocalBindPort: "integer",
  LocalBindSocketPath: "text",
  LocalBindSocketMode: "text",
  Config: "opaque",
  MeshGateway: meshGateway,
  IngressHosts: "texts",
  CentrallyConfigured: "boolean",
};
const exposedPath: Block = {
  ListenerPort: "integer",
  Path: "text",
  LocalPathPort: "integer",
  Protocol: "text",
  ParsedFromCheck: "boolean",
};
const proxy: Block = {
  DestinationServiceName: "text",
  DestinationServiceID: "text",
  LocalServiceAddress: "text",
  LocalServicePort: "integer",
  LocalServicePorts: [{ Name: "text", Port: "integer", Default: "boolean" }],
  LocalServiceSocketPath: "text",
  Mode: "text",
  MutualTLSMode: "text",
  Config: "opaque",
  Upstreams: [upstream],
  MeshGateway: meshGateway,
  Expose: { Checks: "boolean", Paths: [exposedPath] },
  TransparentProxy: { OutboundListenerPort: "integer", DialedDirectly: "boolean" },
  EnvoyExtensions: [
    { Name: "text", Required: "boolean", Arguments: "opaque", ConsulVersion: "text", EnvoyVersion: "text" },
  ],
  AccessLogs: {
    Enabled: "boolean",
    DisableListenerLogs: "boolean",
    Type: "text",
    Path: "text",
    JSONFormat: "text",
    TextFormat: "text",
  },
};

/** Omits empty fields, so that clients can send a response back. @throws API_BAD_REQUEST */
export function readProxy(body: BodyFields | undefined): Readonly<Record<string, unknown>> | undefined {
  return body && readBlock(body, proxy);
}

function readBlock(body: BodyFields, block: Block): Readonly<Record<string, unknown>> | undefined {
  body.refuseUnknown(new Set(Object.keys(block).map((name) => name.toLowerCase())), isEmpty);
  const fields = Object.entries(block).map(([name, shape]) => [
    name,
    readField(body, name.toLowerCase(), shape),
  ]);
  return nonEmpty(present(Object.fromEntries(fields)));
}

function readField(body: BodyFields, name: string, shape: Shape): unknown {
  if (shape === "text") return body.text(name);
  if (shape === "texts") return nonEmpty(body.texts(name));
  if (shape === "integer") return body.integer(name) || undefined;
  if (shape === "boolean") return body.boolean(name) || undefined;
  if (Array.isArray(shape))
    return nonEmpty(body.blocks(name).flatMap((item) => readBlock(item, shape[0]) ?? []));
  const block = body.block(name);
  return block && (shape === "opaque" ? nonEmpty(block.json) : readBlock(block, shape));
}

function nonEmpty<T extends object>(value: T | undefined): T | undefined {
  return value && Object.keys(value).length > 0 ? value : undefined;
}
