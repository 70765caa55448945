import * as fc from "fast-check";
import { expect, test } from "vitest";
import { losslessBytes, losslessText } from "./lossless-text.ts";

test("losslessText() decodes UTF-8, and escapes other bytes", () => {
  const bytes = Buffer.concat([Buffer.from("caf\xe9", "latin1"), Buffer.from(" für \u{1f480}")]);
  expect(losslessText(bytes)).toBe("caf\udce9 für \u{1f480}");
});

test("losslessBytes() restores any bytes", async () => {
  const piece = fc.oneof(
    fc.uint8Array({ maxLength: 4 }),
    fc.constantFrom("\u{1f480}", "\ufeff", "\ufffd", "é").map((text) => Buffer.from(text)),
    fc.constant(Buffer.from([0xed, 0xb2, 0x80])),
  );
  await fc.assert(
    fc.property(fc.array(piece), (pieces) => {
      const bytes = Buffer.concat(pieces);
      expect(losslessBytes(losslessText(bytes))).toEqual(bytes);
    }),
  );
});
