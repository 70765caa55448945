/** Client for other name servers. */
export { exchangeUdp, type NameServer } from "./exchange.ts";
export { queryDns } from "./query.ts";
export { StreamClient } from "./stream.ts";
