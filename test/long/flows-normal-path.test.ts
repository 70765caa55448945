/** The tests of tracked connections, on nodes without the fast path. */
import { vi } from "vitest";

vi.stubEnv("HEDDLE_FAST_PATH", "false");
await import("./flows.test.ts");
