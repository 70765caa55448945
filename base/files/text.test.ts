import { createReadStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { oneValue, readBytes, readPem, readStream, readText, readValue, textBytesMax } from "./text.ts";

const root = suiteDirectory();

function file(content: string | Uint8Array): string {
  const path = join(root, "file");
  writeFileSync(path, content);
  return path;
}

function bigEndian(text: string): Buffer {
  return Buffer.from(text, "utf16le").swap16();
}

const failing = (message: RegExp) =>
  expect.objectContaining({ code: "FILES_READ_FAILED", message: expect.stringMatching(message) });

test("readText() returns the text of a file in any supported encoding", () => {
  const text = "upstream: 10.0.0.1 # fürs Büro\r\n";
  const saved = [
    Buffer.from(text),
    Buffer.from(`\uFEFF${text}`),
    Buffer.from(`\uFEFF${text}`, "utf16le"),
    bigEndian(`\uFEFF${text}`),
  ];
  expect(saved.map((bytes) => readText("", file(bytes)))).toEqual(saved.map(() => text));
  expect(readText("", file(""))).toBe("");
});

test("readers refuse UTF-16 without a byte-order mark by its cause", () => {
  for (const bytes of [Buffer.from("zone: a\n", "utf16le"), bigEndian("zone: a\n")]) {
    expect(() => readText("", file(bytes))).toThrow(failing(/without a byte-order mark; save it as UTF-8/));
    expect(() => readPem("", file(bytes), "key")).toThrow(failing(/without a byte-order mark/));
  }
});

test("readValue() returns one value without the white space and marks that editors add", () => {
  expect(readValue("--x", file("\uFEFF  secret \r\n\r\n"))).toBe("secret");
  expect(() => readValue("--x", file(" \n"))).toThrow(failing(/^read --x \/.*file: it is empty/));
  expect(() => readValue("--x", file("one\ntwo\n"))).toThrow(failing(/more than one line/));
  expect(() => oneValue("HEDDLE_X", "a\u0000b")).toThrow(failing(/^read HEDDLE_X: .*control characters/));
});

test("readPem() rejects a file without the expected PEM block and says what the file contains", () => {
  const pem = "Bag Attributes: M\xfcller\n-----BEGIN CERTIFICATE-----\n";
  expect(readPem("--ca", file(Buffer.from(pem, "latin1")), "certificate")).toContain("BEGIN CERTIFICATE");
  expect(readPem("--ca", file(Buffer.from(`\uFEFF${pem}`, "utf16le")), "certificate")).toBe(pem);
  expect(() => readPem("--ca", file(""), "certificate")).toThrow(
    failing(/holds no certificate; name a file/),
  );
  expect(() => readPem("--key", file(pem), "key")).toThrow(failing(/holds no key/));
  expect(() => readPem("--ca", file(Buffer.from([0x30, 0x82])), "certificate")).toThrow(failing(/in DER/));
});

test("readers report unreadable files in plain words", () => {
  expect(() => readText("--x", join(root, "none"))).toThrow(failing(/none: no such file or directory; name/));
  expect(() => readText("--x", root)).toThrow(failing(/: is a directory; name/));
  expect(() => readText("--x", file(Buffer.from("f\xfcr", "latin1")))).toThrow(failing(/neither UTF-8 nor/));
  expect(() => readBytes("--x", "/dev/zero")).toThrow(
    failing(new RegExp(`more than ${textBytesMax >> 20} MiB`)),
  );
});

test("readStream() reads up to the limit, and closes a stream that has no end", async () => {
  const full = Readable.from([Buffer.alloc(textBytesMax - 1), Buffer.alloc(1)]);
  expect((await readStream("input", full)).length).toBe(textBytesMax);
  const endless = createReadStream("/dev/zero");
  await expect(readStream("input", endless)).rejects.toEqual(failing(/^read input: it has more than 4 MiB/));
  expect(endless.destroyed).toBe(true);
  await expect(readStream("input", createReadStream(root))).rejects.toEqual(failing(/is a directory/));
});
