/**
 * Lets a tenant's request fail if the server refuses its service. Only a server knows the use of a quota in the whole
 * fabric, so the agent registers the service, awaits the answer, and restores the previous state after a refusal.
 *
 * Without an answer in time the registration stands, as any other does. `heddle tenant show` reports a later refusal.
 */
import type { AgentBackend } from "../../../api/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import type { ControlClient } from "../../../control/index.ts";
import { tenantMeta } from "../../../registry/index.ts";
import type { Registrations } from "./registrations.ts";

const answerWaitMs = 3000;

export function confirmedRegistrations(
  { state, backend, refused }: Pick<Registrations, "state" | "backend" | "refused">,
  client: Pick<ControlClient, "flushRegistrations">,
  clock: Clock,
): AgentBackend {
  return {
    ...backend,
    async registerService(definition, options) {
      if (!definition.meta?.[tenantMeta.record]) return backend.registerService(definition, options);
      const { id = definition.name } = definition;
      const previous = state.service(id);
      const checks = state
        .checksOf(id)
        .map(({ record: { name, status, output }, definition }) => ({ ...definition, name, status, output }));
      await backend.registerService(definition, options);
      const written = state.service(id);
      let refusal: Error | undefined;
      const answered = client.flushRegistrations().then(
        () => (refusal = refused().get(id)),
        () => undefined,
      );
      await waitAtMost(clock, answerWaitMs, answered);
      const error = refusal;
      if (!error) return;
      // A later request may have replaced it.
      if (state.service(id) === written)
        await (previous ? state.registerService({ ...previous, checks }, true) : state.deregisterService(id));
      throw error;
    },
  };
}
