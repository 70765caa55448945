/** Allowed and refused connections of all nodes. The nodes read allowed ones only while this view is visible. */
import type { Flow } from "../../../api/index.ts";
import { count } from "../../../base/text/index.ts";
import { href, route, setFilter } from "../../frame/route.ts";
import { sources } from "../../live/sources.ts";
import { Choices, Heading } from "../../widgets/layout.tsx";
import { Loaded } from "../../widgets/loaded.tsx";
import { conversationsOf } from "./conversations.ts";
import { FlowMap } from "./flow-map.tsx";
import { FlowGaps, FlowTable } from "./flow-table.tsx";

const end = "Name or address";
const fields = [
  { name: "from", title: "From", hint: end },
  { name: "to", title: "To", hint: end },
  { name: "port", title: "Port", hint: "any" },
  { name: "node", title: "Node", hint: "any" },
  { name: "network", title: "Network", hint: "any" },
  { name: "policy", title: "Policy", hint: "any" },
];

const verdicts = [
  { value: "", title: "All" },
  { value: "refused", title: "Refused" },
  { value: "audit", title: "Would refuse" },
  { value: "allowed", title: "Allowed" },
];

/** Health checks and path probes connect every host with everything, and would fill the map. */
const isRoutine = ({ verdict, audit, from, to }: Flow) =>
  verdict === "allowed" && !audit && (from.kind === "node" || to.kind === "node");

export function Flows() {
  const { query } = route.value;
  const names = ["verdict", ...fields.map(({ name }) => name)].filter((name) => query[name]);
  const filter = {
    ...Object.fromEntries(names.map((name) => [name, query[name] ?? ""])),
    ...(query["verdict"] === "audit" && { verdict: "allowed", audit: "true" }),
  };
  const apply = (form: HTMLFormElement) => {
    const data = new FormData(form);
    setFilter(Object.fromEntries(fields.map(({ name }) => [name, String(data.get(name)).trim()])));
  };
  return (
    <>
      <Heading title="Flows" note="Recent connections of all nodes">
        {names.length > 0 && <a href={href("flows")}>Clear filters</a>}
        <Choices name="verdict" choices={verdicts} />
      </Heading>
      <form
        class="fields"
        onSubmit={(event) => {
          event.preventDefault();
          apply(event.currentTarget);
        }}
      >
        {fields.map(({ name, title, hint }) => (
          <label key={name} class={hint === end ? "field" : "field short"}>
            {title}
            <input
              key={query[name]}
              name={name}
              defaultValue={query[name] ?? ""}
              placeholder={hint}
              spellcheck={false}
              autocapitalize="none"
            />
          </label>
        ))}
        <button type="submit">Filter</button>
      </form>
      <Loaded feed={sources.flows(filter)} what="flows">
        {(found) => {
          const showsHosts = query["hosts"] === "shown";
          const flows = found.flows.filter((flow) => showsHosts || names.length > 0 || !isRoutine(flow));
          const conversations = conversationsOf(flows);
          const hidden = found.flows.length - flows.length;
          const empty =
            names.length > 0 ? "No recent flow matches." : "No container has opened a connection recently.";
          return (
            <>
              <FlowGaps {...found} />
              {conversations.length > 0 && <FlowMap conversations={conversations} />}
              <FlowTable label="Flows" conversations={conversations} empty={empty} pageRows={50} />
              {hidden > 0 && (
                <p class="muted">
                  {count(hidden, "allowed flow")} from or to hosts, such as health checks,{" "}
                  {hidden === 1 ? "is" : "are"} hidden.{" "}
                  <a href={href("flows", "", { hosts: "shown" })}>Show all</a>
                </p>
              )}
            </>
          );
        }}
      </Loaded>
    </>
  );
}
