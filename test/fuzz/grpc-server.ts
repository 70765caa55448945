/**
 * Calls every method of the running server with mutated messages, with the certificate of a node and without one. Every
 * call must end; its status is free.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as http2 from "node:http2";
import { join } from "node:path";
import { connect } from "node:tls";
import { create, type DescField, type DescMessage, ScalarType, toBinary } from "@bufbuild/protobuf";
import { encodeFrame, fromHeaders } from "../../base/grpc/index.ts";
import { protocolVersion } from "../../control/control-service.ts";
import { AgentMessageSchema, Control, Enrollment } from "../../control/proto/gen/fabric_pb.ts";
import { loadIdentity } from "../../control/trust/identity-files.ts";
import { version } from "../../daemon/process/version.ts";
import type { DriverOptions } from "./fuzzed-fabric.ts";
import { grpcPort } from "./fuzzed-fabric.ts";
import { randomBody } from "./grpc-corpus.ts";
import { pick, type Random } from "./mutate.ts";

const methods = [Control, Enrollment].flatMap((service) => service.methods);
const texts = [
  "",
  "n1",
  "h1",
  "demo",
  "10.90.0.0/24",
  "10.90.9.9",
  "GET",
  "/v1/kv/a",
  "fabric",
  "{}",
  "\0",
] as const;
const depthMax = 3;
/** A session stays open until its client leaves. */
const callMs = 100;

/** Returns a function that makes one call and returns its outcome. */
export async function openServerCalls({ serverAddress, nodeDirectory }: DriverOptions) {
  const { id } = JSON.parse(readFileSync(join(nodeDirectory, "node.json"), "utf8")) as {
    readonly id: string;
  };
  const identity = await loadIdentity(join(nodeDirectory, "identity"));
  if (!identity) throw new Error(`${nodeDirectory} has no certificate`);
  const sessions = new Map<boolean, http2.ClientHttp2Session>();
  async function sessionOf(isNode: boolean): Promise<http2.ClientHttp2Session> {
    const known = sessions.get(isNode);
    if (known && !known.closed && !known.destroyed) return known;
    const certificate = isNode && identity ? { key: identity.key, cert: identity.chain } : {};
    const tls = { host: serverAddress, port: grpcPort, rejectUnauthorized: false, ALPNProtocols: ["h2"] };
    const session = http2.connect("https://heddle", {
      createConnection: () => connect({ ...tls, ...certificate }),
    });
    sessions.set(
      isNode,
      session.on("error", () => undefined),
    );
    await once(session, "connect");
    return session;
  }
  return async (random: Random): Promise<string> => {
    const method =
      random(3) === 0 ? Control.method.session : (methods[random(methods.length)] ?? Control.method.session);
    const frames = Array.from({ length: 4 }, () =>
      frameOf(method.input, randomFields(method.input, random, 0)),
    );
    const hello = { protocol: protocolVersion, version, node: "n1", id, address: "10.77.1.11" };
    const opening =
      method.input === AgentMessageSchema
        ? [frameOf(method.input, { kind: { case: "hello", value: hello } })]
        : [];
    const body = Buffer.concat([
      ...opening,
      random(2) === 0 ? (frames[0] as Buffer) : randomBody(random, frames),
    ]);
    const path = `/${method.parent.typeName}/${method.name}`;
    const session = await sessionOf(random(8) > 0);
    const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc" });
    let headers: http2.IncomingHttpHeaders = {};
    for (const event of ["response", "trailers"])
      stream.on(event, (each: http2.IncomingHttpHeaders) => (headers = each));
    const late = setTimeout(() => stream.close(http2.constants.NGHTTP2_CANCEL), callMs);
    await new Promise((resolve) =>
      stream
        .on("error", () => undefined)
        .end(body)
        .resume()
        .once("close", resolve),
    );
    clearTimeout(late);
    return fromHeaders(headers)?.code === 0 ? "server: served" : "server: refused";
  };
}

function frameOf(schema: DescMessage, fields: object): Buffer {
  return encodeFrame(toBinary(schema, create(schema, fields as never)));
}

/** Follows the schema, so that new methods and fields get values too. */
function randomFields(schema: DescMessage, random: Random, depth: number): object {
  const entryOf = (field: DescField) => {
    const value = randomValue(field, random, depth);
    if (field.oneof) return [field.oneof.localName, { case: field.localName, value }];
    return [field.localName, field.fieldKind === "list" ? [value] : field.fieldKind === "map" ? {} : value];
  };
  const chosen = schema.oneofs.flatMap(({ fields }) => fields[random(fields.length)] ?? []);
  const plain = schema.fields.filter((field) => !field.oneof && random(4) > 0);
  return depth > depthMax ? {} : Object.fromEntries([...plain, ...chosen].map(entryOf));
}

function randomValue({ message, scalar }: DescField, random: Random, depth: number): unknown {
  if (message) return randomFields(message, random, depth + 1);
  if (scalar === ScalarType.STRING) return pick(random, texts);
  if (scalar === ScalarType.BYTES) return Buffer.from(pick(random, texts));
  if (scalar === ScalarType.BOOL) return random(2) === 0;
  const number = pick(random, [0, 1, 24, 2 ** 31 - 1]);
  return scalar === ScalarType.UINT64 || scalar === ScalarType.INT64 ? BigInt(number) : number;
}
