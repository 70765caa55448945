/** Runs before each test file of its project: the file and its programs get only the CPU time that others leave. */
import { readdirSync } from "node:fs";
import { constants, setPriority } from "node:os";

// Linux has a priority per thread. New threads and processes inherit it.
for (const thread of readdirSync("/proc/self/task"))
  setPriority(Number(thread), constants.priority.PRIORITY_LOW);
