/** One session per node, and which agents may replace it. */
import { describe, expect, test, vi } from "vitest";
import type { AgentIdentity } from "../../agent-identity.ts";
import type { Session } from "./session.ts";
import { SessionTable } from "./session-table.ts";

const agent = (id: string, kernel?: string) =>
  ({ name: "n1", id, ...(kernel !== undefined && { kernel }) }) as AgentIdentity;

/** Returns a table in which the agent has a session. */
function tableWith(agent: AgentIdentity) {
  const table = new SessionTable({ node: () => undefined, isLive: () => false });
  const session = (of: AgentIdentity) =>
    ({ id: of.id, kernel: of.kernel, end: vi.fn() }) as unknown as Session;
  const first = session(agent);
  table.add(agent, first);
  return { first, table, join: (of: AgentIdentity) => table.add(of, session(of)) };
}

describe("SessionTable", () => {
  test("lets a restarted agent replace its older session", () => {
    const { first, join } = tableWith(agent("a", "boot1 net1"));
    join(agent("a", "boot1 net1"));
    expect(first.end).toHaveBeenCalledWith(expect.objectContaining({ code: "CONTROL_REPLACED" }));
  });

  test("refuses a copy of the node until the session of the original ends", () => {
    const { first, table, join } = tableWith(agent("a", "boot1 net1"));
    const copy = agent("a", "boot2 net1");
    expect(() => join(copy)).toThrow(/another machine uses the identity of this node/);
    expect(first.end).not.toHaveBeenCalled();
    table.remove("n1", first);
    expect(() => join(copy)).not.toThrow();
  });

  test("accepts agents that do not report their kernel", () => {
    const { join } = tableWith(agent("a"));
    expect(() => join(agent("a", "boot1 net1"))).not.toThrow();
  });
});
