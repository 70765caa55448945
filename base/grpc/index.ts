/** The parts of gRPC's wire format that the control protocol and the client of etcd share. */
export { allocateFrame, encodeFrame, FrameReader } from "./frames.ts";
export { type CallStatus, errorKey, fromHeaders, statusCode, toHeaders } from "./status.ts";
