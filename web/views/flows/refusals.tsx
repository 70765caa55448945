/** Recent refusals, for the first view. They are no fault of the fabric, but a client cannot tell them from one. */
import { computed } from "@preact/signals";
import { href } from "../../frame/route.ts";
import { nowMs } from "../../live/clock.ts";
import { sources } from "../../live/sources.ts";
import { Section } from "../../widgets/layout.tsx";
import { Loaded } from "../../widgets/loaded.tsx";
import { conversationsOf } from "./conversations.ts";
import { FlowGaps, FlowTable } from "./flow-table.tsx";

const listedMs = 5 * 60_000;
const ongoingMs = 20_000;

function refusedWithin(ms: number) {
  return sources.refusals.value.value?.flows.filter(({ atMs }) => nowMs.value - atMs < ms) ?? [];
}

export const isRefusing = computed(() => refusedWithin(ongoingMs).length > 0);

export function Refusals() {
  const conversations = conversationsOf(refusedWithin(listedMs));
  return (
    <Section
      title="Refused connections"
      note="last 5 minutes"
      actions={<a href={href("flows")}>All flows</a>}
    >
      <Loaded feed={sources.refusals} what="flows">
        {(found) => (
          <>
            <FlowTable
              label="Refused connections"
              conversations={conversations}
              empty="No refusal was seen."
              pageRows={10}
            />
            <FlowGaps {...found} omitted={0} />
          </>
        )}
      </Loaded>
    </Section>
  );
}
