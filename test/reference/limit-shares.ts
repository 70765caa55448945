/** The section of docs/reference/limits.md about the limits that clients share. */
import { table } from "./markdown.ts";

const withShare = [
  ["`forwardInflightMax`", "DNS queries at upstream servers", "gets one of 256 spare places"],
  [
    "`udpInflightMax`",
    "UDP queries, also those that wait for a name's first content; as many in the fast thread's queue",
    "gets one of 512 spare places; waiting clients take turns",
  ],
  ["`dns-tcp-connections`", "connections of DNS", "closes the oldest connection"],
  ["`http-connections`", "connections of HTTP", "closes the oldest connection"],
  [
    "`callsMax`",
    "requests that an agent forwards, and those of all agents at a server",
    "ends the oldest blocking query or stream, or gets a reserved place",
  ],
  ["`blocking-queries`", "blocking queries at a server", "ends the oldest query with 429"],
  ["`event-streams`", "event streams at a server", "ends the oldest stream"],
  ["`writesQueuedMax`", "writes of the API at a server, up to 16,000", "gets one of 2,000 spare places"],
  [
    "`pagesMax`, `agentStreamsMax`, `loginsInFlightMax`",
    "web pages, streams of the log and the metrics, logins",
    "gets a spare place, of half as many again",
  ],
];

export const sharesOfClients: readonly string[] = [
  "## Shares of clients",
  "A lone client may use all of a limit. When the limit is reached, the client that holds most is refused, and clients that hold " +
    "less are still served. `heddle status` names a client in the row `clients` for 30 s after its last refusal: an address " +
    "(see `heddle ipam who`), or the accessor ID of a token.",
  "For the queries of DNS, a client is a tenant with all its networks, a network of the operator, or else a source address; within it, a container that holds less than half of the average still gets spare places. For connections of DNS and in the fast thread's queue, a client is a source address. For HTTP, it is a token, or else a source address. A login counts for its address. " +
    "So does a connection, except that one without TLS on loopback counts for the token of its first request. Programs of one " +
    "host therefore need tokens of their own to get separate shares; without ACLs, any text serves as a token. Shares protect " +
    "from a client that is too busy, not from one that invents addresses or tokens.",
  table(["limit", "counts", "at the limit, a smaller client"], withShare),
  "Limits of stored records, such as `sessions`, `services` and `kvTotalBytesMax`, have no shares, so use [ACLs](../guides/acl.md) to decide who may create one. " +
    "Caches, the queue of checks, the size of waiting writes and the receive buffer of a UDP socket have none either.",
];
