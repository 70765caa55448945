/** Public addresses: addresses from the operator's ranges, at which outside clients reach a service. */
export { PublicAddressBook } from "./address-book.ts";
export { type PublicWish, usableAddresses } from "./plan-claim.ts";
export {
  readPublicRecords,
  serviceOfOwner,
  serviceOwner,
} from "./public-record.ts";
export { PublicState } from "./public-state.ts";
export { wishOf } from "./service-wish.ts";
