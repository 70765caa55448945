/** docs/reference/reach.md: the table of ../reach-table.ts. */
import { document, table } from "../markdown.ts";
import { reachesByDefault, receivers, senders } from "../reach-table.ts";

const words = new Map([
  [true, "yes"],
  [false, "no"],
  [undefined, ""],
]);

export function page(): string {
  return document("Who reaches what", "the rules in the code", [
    "This table is part of [the security model](../concepts/trust.md). It shows which connections a sender can open under default settings, by IPv4 and IPv6, and without any " +
      "[network policy](../guides/policies.md). Replies always pass. A cell is empty where the sender has no such network, or where only the hosts' firewalls decide.",
    table(
      ["sender", ...receivers.map(({ title }) => title)],
      senders.map((from) => [
        from.title,
        ...receivers.map((to) => words.get(reachesByDefault(from, to)) ?? ""),
      ]),
    ),
    "A tenant's containers also reach port 53 of the site's addresses, because Docker gives them the resolvers of their host. You can open a network to [Docker's bridges](../guides/networks.md#dockers-bridges), [routed clients](../guides/networks.md#routed-clients) and " +
      "[the metadata of clouds](../guides/networks.md#deny-outside-ranges), and [a range of your site](../guides/tenants.md#open-a-range-of-your-site) to a tenant. " +
      "A fabric of release 0.10.0 gets these defaults when you [finish its upgrade](../operations/upgrade.md#finish-the-upgrade).",
  ]);
}
