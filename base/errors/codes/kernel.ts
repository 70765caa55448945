/** Requests to Linux, `nft` and `wireguard-go`. */
export const kernelCodes = {
  /**
   * A netlink message cannot be read, or a message to send is too long. The message says which part. The cause is
   * a defect of Heddle or a Linux older than 5.10.
   * Fix: Report it with the output of `uname -r`.
   */
  KERNEL_BAD_MESSAGE: {},
  /**
   * A kernel table changed during each of ten attempts to read it. Another program changes links, routes or
   * neighbours all the time.
   * Fix: Run `ip monitor` to see which entries change, and stop that program.
   */
  KERNEL_DUMP_INTERRUPTED: {},
  /**
   * The program `nft` could not be started.
   * Fix: Install the package `nftables`.
   */
  KERNEL_NFT_MISSING: {},
  /**
   * `nft` refused a ruleset or returned an unreadable response. No rule of the ruleset was applied.
   * Fix: Read the output of `nft` in the message. It shows whether the kernel or `nft` lacks a feature.
   */
  KERNEL_NFT_REFUSED: {},
  /**
   * `nft` did not end within a minute and was killed. The host may be overloaded or out of memory.
   * Fix: Check the host's load and free memory, and the size of the sets in `nft list ruleset`.
   */
  KERNEL_NFT_TIMEOUT: {},
  /**
   * Linux did not answer a netlink request within 5 s. A network driver or another program holds the lock of the
   * network configuration.
   * Fix: Check `dmesg`.
   */
  KERNEL_NO_ANSWER: {},
  /**
   * The path is not a network namespace, or the namespace has ended.
   * Fix: Use a file such as `/run/netns/NAME`, or `/proc/PID/ns/net` of a running container.
   */
  KERNEL_NO_NETNS: {},
  /**
   * The process may not change the network state. It lacks the capability that the message names, or the machine
   * is not a little-endian Linux.
   * Fix: Run it as root, or with CAP_NET_ADMIN and CAP_SYS_ADMIN.
   */
  KERNEL_PERMISSION: {},
  /**
   * Linux refused a request about network state. The message contains the operation in the syntax of `ip`, the
   * errno and the kernel's own text. The details contain them separately.
   * Fix: The fix depends on the errno:
   *
   * - `EEXIST`: a link of that name already exists. Rename or delete it.
   * - `ENODEV`: the link is gone.
   * - `ENETUNREACH`: the next hop is not on a link of this host. Check the routes.
   */
  KERNEL_REFUSED: {},
  /**
   * `wireguard-go` does not start or does not respond within 5 s. It needs `/dev/net/tun` and a writable
   * `/run/wireguard`.
   * Fix: Kill a process that hangs; the agent starts a new one.
   */
  KERNEL_WIREGUARD_GO_FAILED: {},
  /**
   * The fabric uses WireGuard (docs/guides/clouds.md), and this kernel lacks it.
   * Fix: Install the kernel's module, or install `wireguard-go` and start the agent with `--wireguard-go`.
   */
  KERNEL_WIREGUARD_MISSING: {},
} as const;
