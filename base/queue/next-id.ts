/** Counts in 32 bits without an end. It skips 0, which protocols use for "none", such as netlink in its notifications. */
export function nextId(last: number): number {
  return (last % 0xffff_ffff) + 1;
}
