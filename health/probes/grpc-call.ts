/**
 * Calls grpc.health.v1.Health/Check on an HTTP/2 session. The client of grpc-js is not used: it adds 2 MiB to an agent,
 * and opens sockets that the scope of the run cannot close.
 *
 * Sources: gRPC over HTTP/2, and grpc-proto, grpc/health/v1/health.proto.
 */
import type { ClientHttp2Session, IncomingHttpHeaders } from "node:http2";
import { gunzipSync, inflateSync } from "node:zlib";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Int32ValueSchema, StringValueSchema } from "@bufbuild/protobuf/wkt";
import { encodeFrame, fromHeaders, statusCode } from "../../base/grpc/index.ts";
import { type ProbeContext, probeFailed } from "./probe.ts";
import { destroy } from "./probe-scope.ts";

const servingStatuses = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
const noStatus = "the answer is no health status";
const frameHeaderBytes = 5;
/** A valid response has two bytes. The limit also applies after decompression. */
const responseBytesMax = 1024;
const detailsCharsMax = 256;
/** The server's deadline is later than ours, so that a timeout always has the same output. */
const deadlineMarginSeconds = 1;
const decompressors = new Map([
  ["gzip", gunzipSync],
  ["deflate", inflateSync],
]);

/** Returns the name of the serving status. @throws HEALTH_PROBE_FAILED, or the error of the stream */
export async function callHealth(
  session: ClientHttp2Session,
  service: string,
  { scope, timeoutMs }: ProbeContext,
): Promise<string> {
  const request = {
    ":method": "POST",
    ":path": "/grpc.health.v1.Health/Check",
    "content-type": "application/grpc",
    "grpc-accept-encoding": ["identity", ...decompressors.keys()].join(),
    "grpc-timeout": `${Math.ceil(timeoutMs / 1000) + deadlineMarginSeconds}S`,
    te: "trailers",
    "user-agent": "Heddle Health Check",
  };
  const stream = scope.own(session.request(request), destroy);
  const headers: IncomingHttpHeaders = {};
  let body = Buffer.alloc(0);
  await new Promise<void>((resolve, reject) => {
    stream.on("response", (response) => {
      Object.assign(headers, response);
      const code = response[":status"];
      if (code !== 200 && !fromHeaders(response)) reject(probeFailed(`HTTP status ${code}`));
    });
    stream.on("trailers", (trailers) => Object.assign(headers, trailers));
    stream.on("data", (chunk: Buffer) => {
      body = Buffer.concat([body, chunk]);
      if (body.length > frameHeaderBytes + responseBytesMax) reject(probeFailed(`${noStatus}: too long`));
    });
    stream.on("error", reject).on("end", resolve).on("close", resolve);
    // The request (`string service = 1`) has the encoding of a StringValue.
    stream.end(encodeFrame(toBinary(StringValueSchema, create(StringValueSchema, { value: service }))));
  });
  const status = fromHeaders(headers);
  if (!status) throw probeFailed("the call ended without a status");
  if (status.code !== statusCode.ok)
    throw probeFailed(`status ${status.code} ${status.details.slice(0, detailsCharsMax)}`.trim());
  // The response (`ServingStatus status = 1`) has the encoding of an Int32Value.
  const name = servingStatuses[fromBinary(Int32ValueSchema, messageOf(body, headers)).value];
  if (name === undefined) throw probeFailed(noStatus);
  return name;
}

/** Returns the only message of a body. */
function messageOf(body: Buffer, headers: IncomingHttpHeaders): Buffer {
  const message = body.subarray(frameHeaderBytes);
  if (body.length < frameHeaderBytes || body.readUInt32BE(1) !== message.length) throw probeFailed(noStatus);
  const encoding = String(headers["grpc-encoding"] ?? "identity");
  if (body[0] === 0) return message;
  const decompress = decompressors.get(encoding);
  if (decompress) return decompress(message, { maxOutputLength: responseBytesMax });
  const named = JSON.stringify(encoding.slice(0, detailsCharsMax));
  throw probeFailed(`the answer has the unsupported compression ${named}; let the service use gzip or none`);
}
