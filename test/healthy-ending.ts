/** Runs before each test file, so that its hook runs after all others. It also covers processes that belong to no laboratory. */
import { afterAll } from "vitest";
import { assertHealthy } from "./lab/health/process-health.ts";

afterAll(() => assertHealthy());
