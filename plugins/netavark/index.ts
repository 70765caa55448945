/** Heddle as a network driver of podman 4 and 5 with their netavark backend. */
export { installNetavark, uninstallNetavark } from "./install.ts";

/** Most hosts have no podman. */
export const loadNetavark = () => import("./plugin.ts");
