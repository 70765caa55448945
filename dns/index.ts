/**
 * The DNS server: wire codec, naming schemes, answers from the catalog, forwarding, and listeners for UDP, TCP and TLS.
 * The catalog itself is implemented elsewhere and is read through `CatalogReader`.
 */
export {
  CatalogAge,
  type CatalogChange,
  type CatalogReader,
  type ClientLocation,
  type ContactState,
  changeKey,
  DampedCatalog,
  dampingDefaults,
  type FederatedCatalog,
  failbackDue,
  type KeyTree,
  type MaybePromise,
  type NodeAnswer,
  placeOf,
  type QueryAnswer,
  type Remote,
  type ReverseTarget,
  remoteChange,
  type ServerContact,
  type ServiceInstance,
} from "./catalog/index.ts";
export { type NameServer, queryDns } from "./client/index.ts";
export type { DnsStats } from "./counters.ts";
export type { ExplainedInstance, ExplainQuestion, Explanation } from "./explain/index.ts";
export { LoopWatch, parseForwardZone, parseNameServer } from "./forward/index.ts";
export { knownNamingSchemes } from "./known-naming-schemes.ts";
export { dnsLimitDefaults } from "./limits.ts";
export { MesosDirectory, type MesosDirectoryOptions } from "./mesos/index.ts";
export type { FabricServer, NamingCatalog } from "./naming/index.ts";
export type { DnsServerOptions, ForwardOptions, NamingOptions, TlsOptions } from "./options.ts";
export type { DockerClient, Neighbours } from "./resolver/index.ts";
export { type AnsweredAddress, type AnswerListener, ignoreAnswer, type LookupGuard } from "./serve/index.ts";
export { type DnsServer, dnsServer } from "./server.ts";
export { type DnsRecord, rcodeName, typeNumber } from "./wire/index.ts";
