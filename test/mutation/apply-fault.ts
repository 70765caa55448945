/** Loaded first by each worker. Applies the fault with the title in `HEDDLE_TEST_FAULT` while Node loads its file. */
import { registerHooks } from "node:module";
import { faults } from "./faults.ts";

const fault = faults.find(({ title }) => title === process.env["HEDDLE_TEST_FAULT"]);

if (fault)
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.endsWith(`/${fault.file}`)) return loaded;
      return { ...loaded, source: `${loaded.source}`.replace(fault.from, fault.to) };
    },
  });
