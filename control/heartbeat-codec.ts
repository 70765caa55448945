/**
 * A hand-written codec for heartbeats without a round trip. They look the same in both directions (`AgentMessage` and `ServerMessage` both
 * have them as field 2) and make up nine of ten messages of a server with ten thousand agents. The general codec takes
 * 6 µs per heartbeat and allocates a dozen objects; this one takes a tenth. A property test compares the two.
 */

/** Field 2, length-delimited, which contains field 1, a varint. */
const messageTag = 0x12;
const sequenceTag = 0x08;
/** A varint of 7 bytes is below 2^53, so a plain number can hold it. */
const varintBytesMax = 7;
const sequenceMax = 2n ** 49n;

/** Returns the whole message, or undefined when the number is too large for this codec. */
export function encodeHeartbeat(sequence: bigint): Uint8Array | undefined {
  if (sequence >= sequenceMax) return undefined;
  if (sequence === 0n) return Uint8Array.of(messageTag, 0);
  const bytes = [messageTag, 0, sequenceTag];
  let left = Number(sequence);
  for (; left >= 0x80; left = Math.floor(left / 0x80)) bytes.push((left % 0x80) + 0x80);
  bytes.push(left);
  bytes[1] = bytes.length - 2;
  // A small `Uint8Array` would get memory of its own as soon as someone reads its `buffer`.
  return Buffer.from(bytes);
}

/** Returns the sequence number if the message contains only a heartbeat, otherwise undefined. */
export function decodeHeartbeat(bytes: Uint8Array): bigint | undefined {
  if (bytes[0] !== messageTag || bytes[1] !== bytes.length - 2) return undefined;
  if (bytes.length === 2) return 0n;
  if (bytes[2] !== sequenceTag || bytes.length > 3 + varintBytesMax) return undefined;
  let sequence = 0;
  let scale = 1;
  for (let i = 3; i < bytes.length; i++, scale *= 0x80) {
    const byte = bytes[i] ?? 0;
    const isLast = i === bytes.length - 1;
    if (byte >= 0x80 === isLast) return undefined;
    sequence += (byte & 0x7f) * scale;
  }
  return scale === 1 ? undefined : BigInt(sequence);
}
