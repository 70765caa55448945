/** Public addresses on a LAN: the nodes elect one that answers ARP and neighbour discovery for each. */

export type { LanAnnouncer } from "./lan-announcer.ts";
export { type LanFacts, lanOf, readLans, removeFloatingAddresses } from "./lans.ts";

/** Most agents never need it. */
export const loadLanAnnouncer = async () => (await import("./lan-announcer.ts")).LanAnnouncer;
