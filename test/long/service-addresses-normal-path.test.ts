/** The tests of service addresses, on nodes without the fast path. */
import { vi } from "vitest";

vi.stubEnv("HEDDLE_FAST_PATH", "false");
await import("../e2e/service-addresses.test.ts");
