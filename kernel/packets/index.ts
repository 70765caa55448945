/** Packets whose addresses and next hop the caller chooses. */

export { tryConnect } from "./connect.ts";
export { echo, type ProbeOptions, type ProbeResult } from "./echo.ts";
export { openLanPort } from "./lan-port.ts";
export { openPacketPort } from "./packet-port.ts";
export { addressFamily, socketAddress } from "./socket-address.ts";
export { openSynSocket } from "./syn-socket.ts";
