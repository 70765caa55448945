/** The CNI plugin and the netavark driver. */
export const cniCodes = {
  /**
   * The network configuration lacks a field or has an invalid one. Typical causes:
   *
   * - an invalid name
   * - `GC` without `cni.dev/valid-attachments`
   * - `ADD` with a `prevResult`: Heddle must be the first plugin of the list
   * - the capability `bandwidth` or `ipRanges`, which Heddle does not have
   * Fix: Correct the field that the message names.
   */
  CNI_CONFIG_INVALID: {},
  /**
   * A `CNI_` variable is missing or breaks the specification. The container runtime sets these variables.
   * Fix: Check the runtime, or the script that calls the plugin.
   */
  CNI_ENVIRONMENT_INVALID: {},
  /**
   * The network configuration has a field that Heddle does not support, such as an `ipam.type` of another plugin.
   * Fix: Remove the field.
   */
  CNI_FIELD_UNSUPPORTED: {},
  /**
   * The installation of the CNI plugin or the netavark driver needs a file name that another program's file
   * already has. Nothing was changed.
   * Fix: Move that file, or install into another directory.
   */
  CNI_FILE_FOREIGN: {},
  /**
   * Garbage collection could not remove every endpoint. It removed all the others.
   * Fix: Correct the errors in the message and run it again.
   */
  CNI_GC_INCOMPLETE: {},
  /**
   * A file of the CNI plugin could not be read, written or removed. The usual causes are missing rights and a
   * read-only file system.
   * Fix: Run the command as root, or use another directory.
   */
  CNI_INSTALL_FAILED: {},
  /**
   * The attachment differs from the result that the runtime stored. Another configuration made that result, or the
   * container was attached again without the runtime.
   * Fix: Recreate the container.
   */
  CNI_RESULT_MISMATCH: {},
  /**
   * The CNI plugin binary cannot be built for this machine or this socket path.
   * Fix: Use an x64 or arm64 machine, and a `--run-dir` that gives the socket an absolute path of at most 107
   * bytes.
   */
  CNI_SHIM_UNSUPPORTED: {},
  /**
   * The agent cannot listen on its CNI socket.
   * Fix: If another agent uses the socket, stop that agent. If the path is not a socket, move it away.
   */
  CNI_SOCKET_IN_USE: {},
  /**
   * A CNI call or its configuration cannot be read: standard input is empty, too large, or not a JSON object.
   * Fix: Check the configuration file and the program that calls the plugin.
   */
  CNI_UNDECODABLE: {},
  /**
   * Heddle does not support the `cniVersion` of the configuration, or the version is too old for the command.
   * `STATUS` and `GC` need 1.1.0.
   * Fix: Change `cniVersion`.
   */
  CNI_VERSION_UNSUPPORTED: {},
} as const;
