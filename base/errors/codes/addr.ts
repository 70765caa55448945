/** Addresses, address blocks and names that cannot be parsed. */
export const addrCodes = {
  /**
   * The text is not an address block, or it has bits set beyond its prefix length.
   * Fix: Use the block that the message suggests.
   */
  ADDR_INVALID_CIDR: { http: 400, exit: 2 },
  /**
   * The text is not an IPv4 or IPv6 address in strict notation. Leading zeros, short forms and zone IDs are
   * refused.
   * Fix: Write `10.0.0.1` or `fd00::1`.
   */
  ADDR_INVALID_IP: { http: 400, exit: 2 },
  /**
   * The text is not an Ethernet address.
   * Fix: Write six bytes in hex, for example `02:42:0a:00:00:01`.
   */
  ADDR_INVALID_MAC: { http: 400, exit: 2 },
  /**
   * The text is not a valid domain name: it has an empty label, a label over 63 characters, more than 253
   * characters in total, or a character outside printable ASCII.
   * Fix: Correct the name.
   */
  ADDR_INVALID_NAME: { http: 400, exit: 2 },
  /**
   * The number is not a VXLAN network identifier.
   * Fix: Use a number from 1 to 16777215.
   */
  ADDR_INVALID_VNI: {},
  /**
   * An address calculation left the address family or the block.
   * Fix: Check the input. If it is valid, report the error as a defect.
   */
  ADDR_OUT_OF_RANGE: {},
} as const;
