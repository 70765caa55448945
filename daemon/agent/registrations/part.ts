/** The part with this node's services and checks. */
import type { ApiHandler } from "../../../api/index.ts";
import { agentPart } from "../agent-part.ts";
import { journalPart, nodePart } from "../node/part.ts";
import { openRegistrations } from "./registrations.ts";

export const registrationsPart = agentPart({
  name: "registrations",
  needs: { node: nodePart, journal: journalPart },
  async open({ options, clock, log, teardown, parts }, { node, journal }) {
    // Alias checks of the journal resume at once, and their requests wait for the API.
    const api = Promise.withResolvers<ApiHandler>();
    const [exec] = parts.earlier("execInContainer");
    const registrations = await openRegistrations({
      node: node.name,
      store: journal,
      clock,
      limits: options.limits?.registrations,
      enableScripts: options.enableScripts,
      enableLocalScripts: options.enableLocalScripts,
      scriptUser: options.scriptUser,
      servicesDir: options.servicesDir,
      consulNamespace: options.consulNamespace,
      ask: async (request) => (await api.promise)(request),
      ...(exec && { exec }),
      log,
    });
    teardown.add("registrations", () => registrations.close());
    return {
      value: registrations,
      start: () => {
        for (const hooks of parts.hooks) if (hooks.api) api.resolve(hooks.api);
      },
      status: () => registrations.components(),
    };
  },
});
