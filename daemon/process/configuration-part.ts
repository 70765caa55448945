/** The part that shows in the status where the running process differs from its configuration. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { problemOfFault } from "../../base/problems/index.ts";
import type { ProcessOptions } from "./options.ts";

export const configurationPart = {
  name: "configuration",
  open: ({ options }: { readonly options: ProcessOptions }) => ({
    status(): readonly ComponentStatus[] {
      const { problems = [], notes = [] } = options.configuration?.() ?? {};
      if (problems.length + notes.length === 0) return [];
      const ignored = problems.map((fault) =>
        problemOfFault("configuration-ignored", fault, "correct the configuration"),
      );
      return [statusRow("configuration", ignored, { lead: notes.join("; ") })];
    },
  }),
};
