import { expect, test } from "vitest";
import { FabricError } from "../base/errors/index.ts";
import { wordsOf } from "../base/problems/index.ts";
import { askProcess, silenceOf } from "./silent-process.ts";

const running = { role: "agent", pid: process.pid } as const;
const timeOut = () =>
  Promise.reject(new FabricError("API_TIMEOUT", "late", { details: { timeoutMs: 30_000 } }));

test("askProcess() names a process of this host that lets the request time out", async () => {
  const silence = silenceOf(await askProcess(running, timeOut).catch((error: unknown) => error));
  expect(silence && wordsOf(silence)).toEqual({
    summary: `heddle agent (process ${process.pid}) does not answer within 30 s`,
    fix: expect.stringContaining(`kill -9 ${process.pid}`),
  });
});

test("askProcess() points to the other host for a process that it cannot examine", async () => {
  await expect(askProcess(undefined, timeOut)).rejects.toThrow("run `heddle doctor` on its host");
});

test("askProcess() leaves other errors as they are", async () => {
  const refused = new FabricError("API_UNREACHABLE", "refused");
  await expect(askProcess(running, () => Promise.reject(refused))).rejects.toBe(refused);
  expect(silenceOf(refused)).toBeUndefined();
});
