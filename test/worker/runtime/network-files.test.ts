import assert from "node:assert/strict";
import { make, type Fields } from "../../../proto/codec.ts";
import type { ProcessSpec } from "../../../proto/generated.ts";
import { networkFiles, overlayFiles } from "../../../worker/runtime/network-files.ts";
import type { TaskInterface } from "../../../worker/runtime/runtime.ts";

const NODE: Readonly<Record<string, string>> = {
  "/etc/hosts": "127.0.0.1 localhost\n",
  "/etc/resolv.conf":
    "# made by hand\nnameserver 10.0.0.1\nnameserver 10.0.0.2\nsearch old.example\n" +
    "search node.example lan\noptions ndots:2 rotate\n",
};

function files(spec: Fields<ProcessSpec>, node = NODE) {
  return networkFiles(make("ProcessSpec", spec), (path) => node[path] ?? "");
}

describe("the network files of a process", () => {
  it("are the node's files if the configuration is absent or empty", () => {
    assert.deepEqual(files({}), {});
    assert.deepEqual(files({ dnsConfig: make("DnsConfig") }), {});
  });

  it("list its extra hosts after the node's, one name per line", () => {
    const hosts = ["10.1.1.1 db db.example", "fe80::1  gateway"];
    const lines = "10.1.1.1\tdb\n10.1.1.1\tdb.example\nfe80::1\tgateway\n";
    assert.deepEqual(files({ hosts }), { "/etc/hosts": `127.0.0.1 localhost\n${lines}` });
    assert.deepEqual(files({ hosts }, { "/etc/hosts": "::1 localhost" }), {
      "/etc/hosts": `::1 localhost\n${lines}`,
    });
  });

  it("keep the node's value for each unspecified DNS setting", () => {
    const dns = (config: Parameters<typeof make<"DnsConfig">>[1]): string | undefined =>
      files({ dnsConfig: make("DnsConfig", config) })["/etc/resolv.conf"];
    assert.equal(
      dns({ nameservers: ["1.1.1.1", "::1"] }),
      "nameserver 1.1.1.1\nnameserver ::1\nsearch node.example lan\noptions ndots:2 rotate\n",
    );
    assert.equal(
      dns({ search: ["a.example", "b.example"] }),
      "nameserver 10.0.0.1\nnameserver 10.0.0.2\nsearch a.example b.example\noptions ndots:2 rotate\n",
    );
    assert.equal(
      dns({ search: ["."], options: ["timeout:1"] }),
      "nameserver 10.0.0.1\nnameserver 10.0.0.2\noptions timeout:1\n",
    );
  });
});

describe("the network files of a process on overlays", () => {
  const first: TaskInterface = {
    networkId: "n1",
    networkName: "back",
    fabric: "",
    vni: 4_097,
    subnet: "10.0.1.0/24",
    otherSubnets: [],
    address: "10.0.1.21",
    gateway: "10.0.1.3",
    mtu: 1_450,
    isInternal: false,
  };
  const own = (spec: Fields<ProcessSpec>, hostname = "", node = NODE) =>
    overlayFiles(make("ProcessSpec", spec), hostname, first, (path) => node[path] ?? "");

  it("list only the node's name server, whatever the upstream servers are", () => {
    const dnsConfig = make("DnsConfig", { nameservers: ["9.9.9.9"], search: ["own.example"] });
    assert.equal(
      own({ dnsConfig })["/etc/resolv.conf"],
      "nameserver 127.0.0.11\nsearch own.example\noptions rotate ndots:0\n",
    );
  });

  it("try unqualified names as given first, unless the task's spec overrides that", () => {
    const said = (options: readonly string[]) =>
      own({ dnsConfig: make("DnsConfig", { options }) }, "", {})["/etc/resolv.conf"];
    assert.equal(said([]), "nameserver 127.0.0.11\noptions ndots:0\n");
    assert.equal(said(["rotate"]), "nameserver 127.0.0.11\noptions rotate ndots:0\n");
    assert.equal(said(["ndots:3"]), "nameserver 127.0.0.11\noptions ndots:3\n");
  });

  it("list localhost, the extra hosts and the task's own host name", () => {
    const localhost = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n";
    assert.equal(own({})["/etc/hosts"], localhost);
    assert.equal(
      own({ hosts: ["10.1.1.1 db"] }, "box")["/etc/hosts"],
      `${localhost}10.1.1.1\tdb\n10.0.1.21\tbox\n`,
    );
  });
});
