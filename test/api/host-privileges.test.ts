import assert from "node:assert/strict";
import { hostPrivileges } from "../../api/access/host-privileges.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  MountType,
  type ContainerSpec,
  type Mount,
  type ProcessSpec,
} from "../../proto/generated.ts";

const container = (fields: Fields<ContainerSpec>, ...networks: readonly string[]) =>
  hostPrivileges(
    make("TaskSpec", { runtime: "container", container: make("ContainerSpec", fields) }),
    networks,
  );
const process = (fields: Fields<ProcessSpec>) =>
  hostPrivileges(
    make("TaskSpec", { runtime: "process", process: make("ProcessSpec", fields) }),
    [],
  );
const tmpfs = (...words: readonly string[]): Mount =>
  make("Mount", {
    type: MountType.TMPFS,
    tmpfs: make("MountTmpfsOptions", { options: [{ words }] }),
  });

describe("the host privileges of a task", () => {
  it("are empty for a container with only volumes and swarm networks", () => {
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/d" })];
    assert.deepEqual(container({ image: "web", mounts, user: "root" }, "back"), []);
    assert.deepEqual(container({ mounts: [tmpfs("exec"), tmpfs("uid", "1000")] }), []);
  });

  it("include every setting that can escape the container", () => {
    const driver = make("Driver", { options: { device: "/" } });
    const volume = make("MountVolumeOptions", { driver });
    const disguised = make("Mount", { type: MountType.VOLUME, source: "v", volume });
    const apparmor = { mode: "disabled" };
    const selinuxContext = make("PrivilegesSeLinuxContext", { type: "spc_t" });
    const cases = [
      container({ mounts: [make("Mount", { type: MountType.BIND, source: "/" })] }),
      container({ mounts: [disguised] }),
      container({ privileged: true }),
      container({ capabilityAdd: ["SYS_ADMIN"] }),
      container({ devices: ["/dev/sda"] }),
      container({ privileges: make("Privileges", { apparmor }) }),
      container({}, "host"),
      container({ hostNamespaces: ["pid"] }),
      container({ deviceCgroupRules: ["b *:* rwm"] }),
      container({ privileges: make("Privileges", { selinuxContext }) }),
      container({ mounts: [tmpfs("dev")] }),
      container({ mounts: [tmpfs("uid", "0,suid")] }),
    ];
    for (const [at, found] of cases.entries()) assert.equal(found.length, 1, `case ${at}`);
  });

  it("include everything that the user of a process may access", () => {
    assert.deepEqual(process({ user: "app" }), []);
    for (const user of ["", "root", "0", "app:docker"])
      assert.equal(process({ user }).length, 1, user);
    assert.equal(process({ user: "app", groups: ["docker"] }).length, 1);
  });
});
