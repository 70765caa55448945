/** The keeper of Heddle's nftables tables, and the data in which its users describe them. */
export {
  coreTables,
  type DeclaredTable,
  isReservedTable,
  type TableName,
  tablePath,
  tableTopic,
} from "./names.ts";
export {
  baseChain,
  type Chain,
  type Elements,
  families,
  type NamedSet,
  namedSet,
  oneGroup,
  type Part,
  quoted,
  regularChain,
  type Table,
} from "./table.ts";
export { hasTable, type Listings, removeTables, TableKeeper, type TableKernel } from "./table-keeper.ts";
export { tableScript } from "./text-notation.ts";
