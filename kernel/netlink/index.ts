/** The contract implemented over netlink. */
export { openKernel } from "./open-kernel.ts";
