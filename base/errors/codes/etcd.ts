/** The etcd that Heddle's servers run themselves. */
export const etcdCodes = {
  /**
   * etcd cannot listen on this server's address: another program has one of its ports, or the host lacks the address.
   * Fix: End the program that `ss -ltnp` shows for the port, or give the server an address of this host.
   */
  ETCD_CANNOT_LISTEN: {},
  /**
   * The members of etcd cannot change now, for example because too few of them would answer afterwards.
   * Fix: Start the servers that the message names, or forget those that are gone for good, and repeat the command.
   */
  ETCD_CHANGE_REFUSED: { http: 409 },
  /**
   * The directory of this server's etcd member does not fit the operation: it has no member, another one, or damaged files.
   * Fix: Check the data directory. If its content is lost, forget this server on another one, and join again.
   */
  ETCD_MEMBER_STATE: {},
  /**
   * etcd is not installed, is older than 3.4, or has a version that cannot use the existing data.
   * Fix: Install the package `heddle-etcd`, or the version that the message names. If you use the etcd of your
   * distribution, its service is not needed.
   */
  ETCD_PROGRAM_UNFIT: {},
  /**
   * etcd ended, or did not answer in time after its start.
   * Fix: Read the log that the message names.
   */
  ETCD_START: {},
} as const;
