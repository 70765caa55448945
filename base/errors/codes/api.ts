/** The HTTP API and its client. */
export const apiCodes = {
  /**
   * A parameter, a header or the body of the request is not valid for the route. The message names it, in Consul's
   * wording where Consul has one.
   * Fix: Correct the request.
   */
  API_BAD_REQUEST: { http: 400 },
  /**
   * The process is stopping and ends requests that wait.
   * Fix: Send the request again, or use another server.
   */
  API_CLOSING: {},
  /**
   * A client called the HTTP port of a loopback address by an unknown host name, or a browser called it for a page
   * of another site. A browser also gets this error for a GET that writes.
   * Fix: Use `localhost`, the name of the host or the node, or an IP address other than `0.0.0.0` and `::`.
   * `--http-host NAME` allows another name, and `--http-host any` all names. Write with PUT.
   */
  API_HOST_REFUSED: { http: 403 },
  /**
   * The server has the maximum number of event streams open (`limits.event-streams`), or of streams of the log and the
   * metrics (`agentStreamsMax`). A process also records only one profile of each kind at a time, and reads only
   * `longBodiesMax` large declarations at a time.
   * Fix: Close some streams, wait for the recording to end, or use another server.
   */
  API_LIMIT: { http: 429 },
  /**
   * The HTTP listener cannot open its address: the address is in use, is not on this machine, or needs more
   * rights.
   * Fix: Choose another address, or stop the program that uses it.
   */
  API_LISTEN: {},
  /**
   * Heddle does not serve this Consul route.
   * Fix: Use the alternative in the message, if there is one.
   */
  API_NOT_IMPLEMENTED: { http: 501 },
  /**
   * The request needs an agent, and this process does not run one.
   * Fix: Send it to the agent of the node that runs the workload.
   */
  API_NO_AGENT: { http: 501 },
  /**
   * The request names a datacenter that this process cannot reach.
   * Fix: Leave `dc` out, or check its link with `heddle link ls`.
   */
  API_NO_DATACENTER: {},
  /**
   * The request needs a server, and none can be reached. DNS returns SERVFAIL in this case, because a node that
   * never met a server does not know which names it may return.
   * Fix: Check the servers and the agent's `--server`.
   */
  API_NO_SERVER: {},
  /**
   * A login needs a key set or the Kubernetes API, and the server got no usable response.
   * Fix: Check the URL, the certificate authority and the credentials in the auth method's `Config`
   * (docs/guides/acl.md).
   */
  API_PROVIDER_FAILED: {},
  /**
   * The address has Consul's API, but not Heddle's. If it came from `CONSUL_HTTP_ADDR`, the command has read and changed nothing there.
   * Fix: Unset that variable, so that the command uses the local socket, or give Heddle's address with `--http`. To
   * read or write Consul's keys on purpose, give Consul's address with `--http`.
   */
  API_NOT_HEDDLE: {},
  /**
   * The API refused the request, or the client cannot use the response.
   * Fix: Read the status and the text of the response in the message. If the response is not JSON, check that the
   * address is Heddle's.
   */
  API_RESPONSE: {},
  /**
   * The file is not a Heddle snapshot, is incomplete or modified, or is larger than `snapshotBytesMax` when
   * unpacked. Nothing was changed.
   * Fix: Check it with `heddle snapshot inspect FILE`, and use another snapshot.
   */
  API_SNAPSHOT_DAMAGED: { http: 400 },
  /**
   * Consul made the snapshot, and Heddle cannot read its records. Nothing was changed.
   * Fix: Restore it in a Consul, for example `consul agent -dev`. Then run `consul kv export > keys.json` there
   * and `heddle kv import @keys.json` here. Services, prepared queries and tokens must be registered again.
   */
  API_SNAPSHOT_FOREIGN: { http: 400 },
  /**
   * A newer release made the snapshot, in a format that this release cannot read. Nothing was changed.
   * Fix: Use that release or a later one.
   */
  API_SNAPSHOT_NEWER: { http: 400 },
  /**
   * The request manages which machines may be nodes. Only the Unix socket of a server accepts such requests.
   * Fix: Run the command on a server's host, as the user that runs the server.
   */
  API_SOCKET_ONLY: { http: 403 },
  /**
   * The API did not answer in time.
   * Fix: Run `heddle status` to see whether a server can be reached.
   */
  API_TIMEOUT: {},
  /**
   * The client cannot connect to the API. Heddle does not run, or it listens on another address.
   * Fix: Start it as it ran before, or name its address with `--http`. On a new machine, run `heddle init` or `heddle join`.
   */
  API_UNREACHABLE: { exit: 3 },
  /**
   * The request uses a Consul feature that Heddle does not have, such as service mesh. Ignoring it would give a
   * wrong answer, so the request is refused.
   * Fix: Remove the parameter or field that the message names. docs/guides/consul-api.md lists the unsupported
   * features.
   */
  API_UNSUPPORTED: { http: 400 },
} as const;
