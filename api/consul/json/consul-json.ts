/** Converts registry entries to the format of Consul's responses. Lists and maps of the catalog are never null. */
import {
  addressOfNode,
  type CheckEntry,
  type CheckRecord,
  isMaintenanceCheck,
  type Locality,
  type NamedPort,
  type NodeEntry,
  type ServiceEntry,
  type ServiceInstance,
  type ServiceRecord,
  type TaggedAddress,
} from "../../../registry/index.ts";
import { consulNodeMeta } from "./node-meta.ts";

/** For the answers in which Consul leaves unset lists and maps null. Go clients compare them with what they sent. */
export function orNull<T extends object>(collection: T): T | null {
  return Object.keys(collection).length === 0 ? null : collection;
}

export function nodeJson(node: NodeEntry) {
  return {
    ID: node.id,
    Node: node.name,
    Address: addressOfNode(node),
    Datacenter: node.datacenter,
    TaggedAddresses: node.taggedAddresses,
    Meta: consulNodeMeta(node),
    CreateIndex: node.createIndex,
    ModifyIndex: node.modifyIndex,
  };
}

/** Format of the agent, without indexes. */
export function agentServiceJson(service: ServiceRecord, datacenter: string) {
  return {
    ...serviceFields(service),
    ...(service.proxy && { Proxy: proxyJson(service) }),
    ...(service.connectNative && { Connect: connectJson(service) }),
    Datacenter: datacenter,
  };
}

export function serviceJson(service: ServiceEntry) {
  return {
    ...serviceFields(service),
    Proxy: proxyJson(service),
    Connect: connectJson(service),
    CreateIndex: service.createIndex,
    ModifyIndex: service.modifyIndex,
  };
}

export function checkJson(check: CheckEntry) {
  return { ...checkFields(check), CreateIndex: check.createIndex, ModifyIndex: check.modifyIndex };
}

export function agentCheckJson(check: CheckRecord) {
  return { ...checkFields(check), CreateIndex: 0, ModifyIndex: 0 };
}

/** `/v1/health/service` */
export function instanceJson({ node, service, checks }: ServiceInstance) {
  return { Node: nodeJson(node), Service: serviceJson(service), Checks: checks.map(checkJson) };
}

/** `/v1/catalog/service`: fields of node and service in one object. */
export function catalogServiceJson({ node, service }: ServiceInstance) {
  return {
    ID: node.id,
    Node: node.name,
    Address: addressOfNode(node),
    Datacenter: node.datacenter,
    TaggedAddresses: node.taggedAddresses,
    NodeMeta: consulNodeMeta(node),
    ServiceKind: service.kind,
    ServiceID: service.id,
    ServiceName: service.name,
    ServiceTags: service.tags,
    ServiceAddress: service.address,
    ...(Object.keys(service.taggedAddresses).length > 0 && {
      ServiceTaggedAddresses: taggedAddressesJson(service.taggedAddresses),
    }),
    ServiceWeights: { Passing: service.weights.passing, Warning: service.weights.warning },
    ServiceMeta: service.meta,
    ServicePort: service.port,
    ...(service.ports && { ServicePorts: service.ports.map(portJson) }),
    ...(service.socketPath && { ServiceSocketPath: service.socketPath }),
    ...(service.locality && { ServiceLocality: localityJson(service.locality) }),
    ServiceEnableTagOverride: service.enableTagOverride,
    ServiceProxy: proxyJson(service),
    ServiceConnect: connectJson(service),
    CreateIndex: service.createIndex,
    ModifyIndex: service.modifyIndex,
  };
}

function serviceFields(service: ServiceRecord) {
  return {
    ...(service.kind !== "" && { Kind: service.kind }),
    ID: service.id,
    Service: service.name,
    Tags: service.tags,
    Meta: service.meta,
    Port: service.port,
    ...(service.ports && { Ports: service.ports.map(portJson) }),
    Address: service.address,
    ...(Object.keys(service.taggedAddresses).length > 0 && {
      TaggedAddresses: taggedAddressesJson(service.taggedAddresses),
    }),
    Weights: { Passing: service.weights.passing, Warning: service.weights.warning },
    EnableTagOverride: service.enableTagOverride,
    ...(service.socketPath && { SocketPath: service.socketPath }),
    ...(service.locality && { Locality: localityJson(service.locality) }),
  };
}

function localityJson({ region, zone }: Locality) {
  return { Region: region, Zone: zone };
}

function portJson({ name, port, isDefault }: NamedPort) {
  return { Name: name, Port: port, Default: isDefault };
}

function proxyJson({ proxy }: ServiceRecord) {
  return { Mode: "", MeshGateway: {}, Expose: {}, ...proxy };
}

function connectJson({ connectNative }: ServiceRecord) {
  return connectNative ? { Native: true } : {};
}

function checkFields(check: CheckRecord) {
  return {
    Node: check.node,
    CheckID: check.id,
    Name: check.name,
    Status: check.status,
    Notes: check.notes,
    Output: check.output,
    ServiceID: check.serviceId,
    ServiceName: check.serviceName,
    ServiceTags: check.serviceTags,
    Type: isMaintenanceCheck(check) ? "maintenance" : check.type,
    Interval: check.interval,
    Timeout: check.timeout,
    ExposedPort: 0,
    Definition: check.externalProbe ?? {},
  };
}

function taggedAddressesJson(tagged: Readonly<Record<string, TaggedAddress>>) {
  return Object.fromEntries(
    Object.entries(tagged).map(([name, { address, port }]) => [name, { Address: address, Port: port }]),
  );
}
