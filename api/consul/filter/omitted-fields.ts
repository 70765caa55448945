/**
 * Fields that responses omit when they are empty, with their empty values. Consul filters its own structures, in which
 * they always exist, so a selector must not fail because one item of a list lacks its field.
 */
type Fields = Readonly<Record<string, unknown>>;

const service: Fields = {
  Kind: "",
  Ports: [],
  SocketPath: "",
  TaggedAddresses: {},
  Locality: {},
  Proxy: {},
  Connect: {},
};

const entry: Fields = {
  ...service,
  ...Object.fromEntries(Object.entries(service).map(([name, empty]) => [`Service${name}`, empty])),
  ...texts("Session", "PeerName"),
};

/** By the name of the enclosing field. */
const nested = new Map<string, Fields>(
  Object.entries({
    Locality: texts("Region", "Zone"),
    Connect: { Native: false },
    Proxy: {
      ...texts("DestinationServiceName", "DestinationServiceID", "Mode"),
      ...texts("LocalServiceAddress", "LocalServiceSocketPath"),
      LocalServicePort: 0,
      Upstreams: [],
      MeshGateway: {},
      Expose: {},
      TransparentProxy: {},
    },
    Upstreams: {
      ...texts("DestinationType", "DestinationName", "DestinationPeer", "Datacenter"),
      ...texts("LocalBindAddress", "LocalBindSocketPath", "LocalBindSocketMode"),
      LocalBindPort: 0,
      MeshGateway: {},
    },
    MeshGateway: texts("Mode"),
    Expose: { Checks: false, Paths: [] },
    TransparentProxy: { OutboundListenerPort: 0, DialedDirectly: false },
  }),
);

/** Returns the empty value of the field `name` within the field `parent`; undefined if there is no such field. */
export function omittedValue(parent: string, name: string): unknown {
  const fields = nested.get(parent.replace(/^Service/, "")) ?? entry;
  return Object.hasOwn(fields, name) ? fields[name] : undefined;
}

function texts(...names: readonly string[]): Fields {
  return Object.fromEntries(names.map((name) => [name, ""]));
}
