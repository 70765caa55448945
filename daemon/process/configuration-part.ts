/** The part that shows in the status where the running process differs from its configuration. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { datacenterFault } from "./datacenter-name.ts";
import type { ProcessOptions } from "./options.ts";

export const configurationPart = {
  name: "configuration",
  open: ({ options }: { readonly options: ProcessOptions }) => ({
    status(): readonly ComponentStatus[] {
      if (!options.configuration) return [];
      const { problems: ignored, notes } = options.configuration();
      const problems = ignored.map(
        ({ summary, fix }): Problem => ({
          code: "configuration-ignored",
          facts: { kind: "file", summary, fix },
        }),
      );
      const invalid = datacenterFault(options.datacenter);
      if (invalid) problems.push({ code: "datacenter-invalid", facts: invalid });
      if (problems.length + notes.length === 0) return [];
      return [statusRow("configuration", problems, { lead: notes.join("; ") })];
    },
  }),
};
