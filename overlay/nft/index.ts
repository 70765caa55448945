/** The nftables tables of a node. */
export { canonicalTable } from "./canonical.ts";
export { type HostBridge, hostBridges, hostFacts } from "./host-facts.ts";
export * from "./refusals.ts";
export { deleteTable, nodeTable, replaceTable } from "./ruleset.ts";
export { frameFamily, frameTable } from "./segment.ts";
export { readSourceDrops, type SourceDrops } from "./source-drops.ts";
export { ownUdpPorts } from "./source-scope.ts";
export { type NftObject, tunnelLinks } from "./syntax.ts";
export { changeTable } from "./table-changes.ts";
export {
  hasUserChain,
  userChainCommands,
  userChainFamilies,
  userChainRemoval,
  userChainTable,
} from "./user-chain.ts";
