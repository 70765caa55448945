/** Runs before each test file, and gives its property tests the seed of the run. */
import * as fc from "fast-check";
import { seed } from "./seed.ts";

fc.configureGlobal({ seed });
