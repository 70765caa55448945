import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import { ProbeScope } from "./probe-scope.ts";

test("an exception in a listener fails the run, and every resource is closed", async () => {
  const defects: unknown[] = [];
  const closed: string[] = [];
  const scope = new ProbeScope((error) => defects.push(error));
  const socket = new EventEmitter();
  const run = scope.run(() => {
    scope.own(socket, () => closed.push("socket")).on("data", () => JSON.parse("{"));
    scope.defer(() => JSON.parse("["));
    return new Promise(() => undefined);
  });
  socket.emit("data");
  await expect(run).rejects.toThrow(SyntaxError);
  expect([closed, defects.length]).toEqual([["socket"], 2]);
});

test("a resource that is opened after the end of the run is closed at once", async () => {
  const scope = new ProbeScope(() => undefined);
  await scope.run(async () => undefined);
  let isClosed = false;
  expect(() => scope.own(new EventEmitter(), () => (isClosed = true))).toThrow("the run has ended");
  expect(isClosed).toBe(true);
});
