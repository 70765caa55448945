/**
 * The DNS server: wire codec, naming schemes, answers from the catalog, forwarding, and listeners for UDP, TCP and TLS.
 * The catalog itself is implemented elsewhere and is read through `CatalogReader`.
 *
 * - `wire/`: messages in memory, their encoding and decoding (RFC 1035, 3597, 6891)
 * - `listen/`, `serve/`: the listeners, and the general path from the bytes of a query to those of its reply
 * - `fast/`: cached responses for frequent names, and the thread that sends them
 * - `resolver/`, `catalog/`: names of our own domains, and the choice of the instances that an answer may name
 * - `naming/`: the interface of a naming scheme; `consul/`, `mesos/` and `skydns/` implement it
 * - `forward/`, `client/`: forwarding to other name servers, with a cache
 */
export { CatalogAge, type ContactState, type ServerContact } from "./catalog/catalog-age.ts";
export {
  type CatalogChange,
  type CatalogReader,
  changeKey,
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
  type ServiceInstance,
} from "./catalog/catalog-reader.ts";
export type { FabricNetworks } from "./catalog/client-instances.ts";
export type { AddressHost, ContainerDirectory, NameHolder } from "./catalog/container-directory.ts";
export { DampedCatalog } from "./catalog/damped-catalog.ts";
export { dampingDefaults } from "./catalog/flap-damping.ts";
export type { ClientLocation } from "./catalog/proximity.ts";
export type { NameServer } from "./client/exchange.ts";
export { queryDns } from "./client/query.ts";
export type { DnsStats } from "./counters.ts";
export type { ExplainedInstance, ExplainQuestion, Explanation } from "./explain/explanation.ts";
export { LoopWatch } from "./forward/loop-check.ts";
export { parseForwardZone, parseNameServer } from "./forward/name-servers.ts";
export { knownNamingSchemes, loadNamingSchemes, type NamingOptions } from "./known-naming-schemes.ts";
export { dnsLimitDefaults } from "./limits.ts";
export { MesosDirectory, type MesosDirectoryOptions } from "./mesos/mesos-directory.ts";
export type { FabricServer, NamingCatalog, NamingScheme } from "./naming/naming-scheme.ts";
export type { TtlPolicy } from "./naming/service-records.ts";
export type { DnsServerOptions, ForwardOptions, TlsOptions } from "./options.ts";
export type { BeforeDocker, DockerClient, LocalHolder, Neighbours, Rivals } from "./resolver/neighbours.ts";
export { type AnswerListener, ignoreAnswer, type LookupGuard } from "./serve/lookup-guard.ts";
export { type DnsServer, dnsServer } from "./server.ts";
export type { DnsRecord } from "./wire/message.ts";
export { rcodeName, typeNumber } from "./wire/numbers.ts";
