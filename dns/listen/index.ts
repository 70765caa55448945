/** Listeners for queries. */
export { Certificate, type CertificateFiles } from "./certificate.ts";
export { type Endpoint, listenFailed } from "./endpoint.ts";
export { FrameReader, frame } from "./frames.ts";
export { TcpListener } from "./tcp.ts";
export { type UdpHandlers, type UdpLimits, UdpListener } from "./udp.ts";
