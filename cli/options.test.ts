import { describe, expect, test } from "vitest";
import { grpcAdvertiseOption, nodeMetaOption, serverAddress, share } from "./options.ts";

describe("serverAddress()", () => {
  test.each([
    ["192.0.2.10:8502", "192.0.2.10:8502"],
    ["192.0.2.10", "192.0.2.10:8502"],
    ["servers.example.org:9000", "servers.example.org:9000"],
    ["[fd00::1]:8502", "[fd00::1]:8502"],
    ["[fd00::1]", "[fd00::1]:8502"],
    ["unix:/run/heddle/control.sock", "unix:/run/heddle/control.sock"],
  ])("reads %s", (text, address) => {
    expect(serverAddress(text)).toBe(address);
  });

  test.each(["", "a b", "host:0", "host:70000", "host:port", "http://host:8502", "unix:relative", "-x"])(
    "refuses %j",
    (text) => {
      expect(() => serverAddress(text)).toThrow(expect.objectContaining({ code: "CLI_USAGE" }));
    },
  );
});

describe("grpcAdvertiseOption()", () => {
  test.each([
    ["192.0.2.10", "192.0.2.10:7000"],
    ["S1.example.org:9000", "s1.example.org:9000"],
    ["[fd00::1]", "[fd00::1]:7000"],
  ])("reads %s", (grpcAdvertise, address) => {
    expect(grpcAdvertiseOption({ grpcAdvertise }, 7000)).toEqual({ grpcAdvertise: address });
  });

  test.each([
    "",
    "0.0.0.0:8502",
    "[::]",
    "[f]",
    "192.0.2.300",
    "fd00::1",
    "host:0",
    "unix:/run/control.sock",
  ])("refuses %j", (grpcAdvertise) => {
    expect(() => grpcAdvertiseOption({ grpcAdvertise }, 7000)).toThrow("read --grpc-advertise");
  });
});

describe("share()", () => {
  test("reads a number from 0 to 1 and refuses everything else", () => {
    expect(["0", "1", "0.25", ".5"].map((text) => share("--x", text))).toEqual([0, 1, 0.25, 0.5]);
    for (const text of ["", "-0.1", "1.1", "a", "0x1", "1e-1", "."])
      expect(() => share("--x", text)).toThrow(expect.objectContaining({ code: "CLI_USAGE" }));
  });
});

describe("nodeMetaOption()", () => {
  const read = (...nodeMeta: readonly string[]) => nodeMetaOption({ nodeMeta });

  test("reads KEY=VALUE, and KEY:VALUE as Consul writes it", () => {
    expect(read("rack=7", "disk:ssd", "url=http://a=b")).toEqual({
      rack: "7",
      disk: "ssd",
      url: "http://a=b",
    });
    expect(nodeMetaOption({})).toEqual({});
  });

  test.each(["rack", "=7", "a b=c", `a=${"x".repeat(513)}`])("refuses %j", (text) => {
    expect(() => read(text)).toThrow(expect.objectContaining({ code: "CLI_USAGE" }));
  });
});
