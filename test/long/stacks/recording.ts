/** The observations of the stacks on an overlay, which `node test/vm/stacks.ts --record` writes. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Observations, StackName } from "./scenario.ts";

type Recording = Partial<Record<StackName, Observations>>;

export const recordingPath = join(import.meta.dirname, "overlay.json");

export function readRecording(): Recording {
  return JSON.parse(readFileSync(recordingPath, "utf8")) as Recording;
}

export function record(name: StackName, seen: Observations): void {
  writeFileSync(recordingPath, JSON.stringify({ ...readRecording(), [name]: seen }));
}

/** Returns the part that does not depend on timing. */
export function withoutCounts(seen: Observations = {}) {
  return Object.entries(seen).map(([step, { sent: _sent, lost: _lost, ...rest }]) => ({ step, ...rest }));
}

/** Returns a text such as `drain: 0 of 52`. */
export function describeLosses(seen: Observations): string {
  return Object.entries(seen)
    .map(([step, { sent, lost }]) => `${step}: ${lost} of ${sent}`)
    .join("; ");
}
