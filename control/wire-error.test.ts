import type { IncomingHttpHeaders } from "node:http2";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { errorCodes, FabricError } from "../base/errors/index.ts";
import { type CallStatus, fromHeaders, statusCode, toHeaders } from "../base/grpc/index.ts";
import { decodeError, encodeError, fromServiceError, toWireStatus } from "./wire-error.ts";

/** Returns the status as the client reads it. */
function received(status: CallStatus): CallStatus {
  return fromHeaders(toHeaders(status) as IncomingHttpHeaders) ?? expect.unreachable("there is a status");
}

describe("errors", () => {
  test("keep their code and message between server and client", () => {
    const status = toWireStatus(new FabricError("CONTROL_LIMIT", "subscribe: too many views"));
    const error = fromServiceError(received(status), "subscribe", "s1");
    expect(error).toMatchObject({ code: "CONTROL_LIMIT", message: "subscribe: too many views" });
  });

  test("keep their fix apart, and an earlier release still reads the whole message", () => {
    const sent = encodeError(
      new FabricError("CONTROL_LIMIT", "read a; run b: too long", { fix: "shorten it" }),
    );
    expect(decodeError(sent)).toMatchObject({ summary: "read a; run b: too long", fix: "shorten it" });
    const { code, message } = JSON.parse(sent);
    expect(message).toBe("read a; run b: too long; shorten it");
    expect(decodeError(JSON.stringify({ code, message }))).toMatchObject({
      summary: message,
      fix: undefined,
    });
  });

  test("keep their fix when the cause is truncated", () => {
    const long = new FabricError("CONTROL_LIMIT", "a".repeat(5000), { fix: "shorten it" });
    expect(decodeError(encodeError(long))?.fix).toBe("shorten it");
  });

  test("arrive unchanged", async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...errorCodes()),
        fc.string({ unit: "grapheme", maxLength: 200 }),
        fc.dictionary(fc.string(), fc.jsonValue()),
        (code, message, details) => {
          fc.pre(JSON.stringify(details).length < 2000);
          const back = fromServiceError(
            received(toWireStatus(new FabricError(code, message, { details }))),
            "act",
            "s",
          );
          expect(JSON.stringify(back)).toEqual(JSON.stringify(new FabricError(code, message, { details })));
        },
      ),
    );
  });

  test("that are too long are truncated, not lost", () => {
    const long = new FabricError("CONTROL_LIMIT", "é".repeat(50_000), { details: { a: "b".repeat(50_000) } });
    const text = encodeError(long);
    expect(Buffer.byteLength(text)).toBeLessThan(4096);
    expect(decodeError(text)?.code).toBe("CONTROL_LIMIT");
  });

  test("that cannot be decoded become CONTROL_UNAVAILABLE", () => {
    for (const text of [
      "",
      "{",
      "null",
      "[]",
      '{"code":"X","message":"m"}',
      '{"code":"constructor","message":"m"}',
      '{"code":"CONTROL_LIMIT"}',
    ]) {
      expect(decodeError(text)).toBeUndefined();
    }
    const plain = { code: statusCode.unavailable, details: "x" };
    expect(fromServiceError(plain, "act", "s").code).toBe("CONTROL_UNAVAILABLE");
  });
});
