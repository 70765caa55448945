/** The DNS server and its client. */
export const dnsCodes = {
  /**
   * The name is not one of Heddle's, and every upstream server forwards its queries back to Heddle. Clients get
   * SERVFAIL at once.
   * Fix: Configure that resolver to send only the domain `consul` to Heddle (docs/guides/dns.md), or name other
   * servers with `--upstream`.
   */
  DNS_FORWARD_LOOP: {},
  /**
   * The maximum number of forwarded queries is in progress, because upstream servers are slow or a client asks for
   * many names. New queries get SERVFAIL until others end.
   * Fix: Check the upstream servers and the clients.
   */
  DNS_FORWARD_OVERLOADED: {},
  /**
   * The name does not fit into a DNS message: it has an empty label, a label over 63 bytes, more than 255 bytes in
   * total, or an invalid escape.
   * Fix: Correct the name.
   */
  DNS_INVALID_NAME: { http: 400 },
  /**
   * An option of the DNS server or of a query is invalid or out of range.
   * Fix: Correct the option; the message names it and its range.
   */
  DNS_INVALID_OPTION: { exit: 2 },
  /**
   * The DNS server cannot listen on an address. The message contains the reason:
   *
   * - `EADDRINUSE`: another program uses the port. `ss -lnptu` names it.
   * - `EACCES`: ports below 1024 need root or CAP_NET_BIND_SERVICE.
   * - `EADDRNOTAVAIL`: no interface has the address.
   * Fix: Stop the other program, grant the right, or choose another address with `--dns`.
   */
  DNS_LISTEN_FAILED: {},
  /**
   * The received bytes are not a valid DNS message. For example, a compression pointer does not point back, a
   * field runs past the end, or the header counts more records than fit. The client gets FORMERR.
   * Fix: If it happens often, find out which client sends such packets.
   */
  DNS_MALFORMED: {},
  /**
   * A DNS message is larger than 65535 bytes, or a text in it is larger than 255 bytes.
   * Fix: Ask for fewer records, for example with a tag.
   */
  DNS_MESSAGE_TOO_LARGE: {},
  /**
   * A DNS server did not return a usable answer in time. Clients get SERVFAIL with an extended error.
   * Fix: Check the upstream servers (`--upstream`, or `/etc/resolv.conf`) and the network path to them.
   */
  DNS_QUERY_FAILED: { exit: 3 },
  /**
   * More than `limits.skydns-keys` keys lie below the SkyDNS name. The client gets SERVFAIL instead of an incomplete
   * answer.
   * Fix: Query a more specific name, or raise the limit on the servers.
   */
  DNS_SUBTREE_TOO_LARGE: {},
  /**
   * The certificate or the key for DNS over TLS cannot be read or is not PEM, or the two do not match. A starting
   * process stops. A running process logs the error and keeps the previous pair in use.
   * Fix: Use one PEM file for the server's certificate with its intermediate certificates, and one for its key
   * without a passphrase. Replace both files, the key first.
   */
  DNS_TLS_FAILED: {},
  /**
   * The Mesos-DNS route `/v1/enumerate` would return more than `mesosTasksMax` instances.
   * Fix: Use `/v1/hosts/NAME` or `/v1/services/NAME` instead.
   */
  DNS_TOO_MANY_TASKS: {},
} as const;
