import { expect, test } from "vitest";
import { problemOfError } from "./problem.ts";

test.each([
  ["the disk is full; free some space", "the disk is full", "free some space"],
  ["a note; use b; the limit is reached; raise it", "a note; the limit is reached", "use b; raise it"],
  ["it stopped; start it; if it is gone, forget it", "it stopped", "start it; if it is gone, forget it"],
  ["a drops; run `nft 'add a; set b'`", "a drops", "run `nft 'add a; set b'`"],
  ["no write (full; free space); see the log", "no write (full; free space)", "see the log"],
  ["start failed; the agent retries", "start failed; the agent retries", "see the log"],
])("problemOfError() keeps every cause out of the fix: %s", (text, summary, fix) => {
  expect(problemOfError("work-failing", text)).toEqual({ code: "work-failing", summary, fix });
});
