/** Heddle as a network driver of podman 4 and 5 with their netavark backend. */
export { installNetavark, uninstallNetavark } from "./install.ts";
export { NetavarkPlugin } from "./plugin.ts";
