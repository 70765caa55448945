/** Services that are registered from the labels of Docker containers. */
export const registrarCodes = {
  /**
   * Two ports of a container have the same service ID.
   * Fix: Give each port its own ID, or leave the IDs out: the defaults are unique.
   */
  REGISTRAR_ID_TAKEN: {},
  /**
   * A label or variable of a container is not valid for a service, or no address leads to the service. The message
   * names the cause. Only this service is left out.
   * Fix: Recreate the container with a corrected label, join it to a network of the fabric, or publish the port.
   */
  REGISTRAR_LABEL_INVALID: {},
  /**
   * A container has more services than the node accepts (docs/reference/limits.md).
   * Fix: Split the container.
   */
  REGISTRAR_LIMIT: {},
} as const;
