/** The tests of service addresses, with `--fast-path` on every node. Their flows last long enough to be cached. */
import { vi } from "vitest";

vi.stubEnv("HEDDLE_FAST_PATH", "true");
await import("../e2e/service-addresses.test.ts");
