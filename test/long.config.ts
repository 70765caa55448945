/** Configuration of `npm run test:long`: the matrices of `test/long`, with the settings of `npm test`. */
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import short from "../vitest.config.ts";

export default defineConfig({
  test: {
    ...short.test,
    root: join(import.meta.dirname, ".."),
    include: ["test/long/**/*.test.ts"],
    exclude: ["node_modules/**"],
  },
});
