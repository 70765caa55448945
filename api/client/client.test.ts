/** The errors that the client makes of responses. */
import { expect, test } from "vitest";
import { assertDone } from "./client.ts";

const failing = (status: number, text: string) => () =>
  assertDone({ status, headers: {}, body: Buffer.from(text) });

test("assertDone() keeps the server's code", () => {
  const body = JSON.stringify({ code: "API_NO_SERVER", message: "no server responds" });
  expect(failing(500, body)).toThrow(expect.objectContaining({ code: "API_NO_SERVER" }));
});

test("assertDone() explains a path that an earlier release lacks", () => {
  expect(failing(404, "Invalid URL path: not a recognized HTTP API endpoint")).toThrow("upgrade it");
  expect(failing(404, "Unknown check")).toThrow(/Unknown check$/);
});
