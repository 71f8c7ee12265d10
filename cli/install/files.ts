import { ENGINE_SOCKET, SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import { COMPLETION_SCRIPTS } from "../complete/scripts.ts";
import { BUNDLE_BIN, COMMANDS, LOCAL_BUNDLE } from "./bundle.ts";

export interface MachineFile {
  /** Absolute path on the machine that is set up. */
  readonly path: string;
  readonly content: string;
  readonly purpose: string;
  readonly isExecutable?: boolean;
}

export interface Machine {
  /** Absolute path of the program that systemd starts. */
  readonly swarmd: string;
  /** Directory of the `node` that runs it; undefined if the program finds its own. */
  readonly nodeDir: string | undefined;
  /** Absolute paths of the Node.js that runs `skep-fabric`, and of the package that contains it. */
  readonly node: string;
  readonly home: string;
  /** Group that may use the socket; undefined for root alone. */
  readonly group: string | undefined;
  /** The files in `contrib/`. */
  readonly unit: string;
  readonly fabricSocket: string;
  readonly fabricService: string;
  readonly sysctls: string;
  readonly modules: string;
}

export const UNIT = "swarmd.service";

/** The units of the network driver and DNS server. They are enabled and disabled with {@link UNIT}. */
export const FABRIC_SOCKET = "skep-fabric.socket";

export const FABRIC_SERVICE = "skep-fabric.service";

export const UNIT_DIRECTORY = "/etc/systemd/system";

export const UNIT_FILE = `${UNIT_DIRECTORY}/${UNIT}`;

export const RELAY_SOCKET = "skep-docker.socket";

export const RELAY_SERVICE = "skep-docker.service";

export const DOCKER_SOCKET_FILES = {
  socket: `${UNIT_DIRECTORY}/${RELAY_SOCKET}`,
  service: `${UNIT_DIRECTORY}/${RELAY_SERVICE}`,
  engine: `${UNIT_DIRECTORY}/docker.socket.d/skep.conf`,
  swarmd: `${UNIT_FILE}.d/engine-socket.conf`,
} as const;

const RELAY_ENTRY = "dist/node/socket-entry.js";

const FABRIC_ENTRY = "dist/node/fabric-entry.js";

/** The drop-in that gives the socket to a group. */
export const GROUP_FILE = `${UNIT_FILE}.d/socket-group.conf`;

/** Where systemd looks for programs by default (systemd.exec(5)). */
export const SYSTEMD_PATH: readonly string[] = [
  "/usr/local/sbin",
  "/usr/local/bin",
  "/usr/sbin",
  "/usr/bin",
];

/** Where each shell looks for the completions of locally installed programs. */
const COMPLETIONS: Readonly<Record<string, string>> = {
  bash: "/usr/local/share/bash-completion/completions/swarm",
  zsh: "/usr/local/share/zsh/site-functions/_swarm",
  fish: "/usr/local/share/fish/vendor_completions.d/swarm.fish",
};

export function machineFiles(machine: Machine): readonly MachineFile[] {
  const { group, sysctls, modules } = machine;
  return [
    { path: UNIT_FILE, content: unitFor(machine), purpose: "starts swarmd" },
    {
      path: `${UNIT_DIRECTORY}/${FABRIC_SOCKET}`,
      content: machine.fabricSocket,
      purpose: "lets the engine reach the network driver",
    },
    {
      path: `${UNIT_DIRECTORY}/${FABRIC_SERVICE}`,
      content: helperUnit(machine.fabricService, FABRIC_ENTRY, machine),
      purpose: "starts the network driver and DNS server",
    },
    ...(group === undefined
      ? []
      : [
          {
            path: GROUP_FILE,
            content: socketFor(group),
            purpose: `lets the group ${group} use the socket`,
          },
        ]),
    { path: "/etc/sysctl.d/10-skep.conf", content: sysctls, purpose: "raises kernel limits" },
    {
      path: "/etc/modules-load.d/skep.conf",
      content: modules,
      purpose: "loads conntrack before its limits are set",
    },
    ...Object.entries(COMPLETIONS).map(([shell, file]) => ({
      path: file,
      content: COMPLETION_SCRIPTS[shell] ?? "",
      purpose: `completes commands in ${shell}`,
    })),
  ];
}

/** The files that put Skep at Docker's socket. `units` are those in `contrib/`. */
export function dockerSocketFiles(
  units: { readonly socket: string; readonly service: string },
  program: Pick<Machine, "node" | "home">,
): readonly MachineFile[] {
  const { socket, service, engine, swarmd } = DOCKER_SOCKET_FILES;
  return [
    { path: socket, content: units.socket, purpose: "holds Docker's socket" },
    {
      path: service,
      content: helperUnit(units.service, RELAY_ENTRY, program),
      purpose: "passes its connections to swarmd",
    },
    {
      path: engine,
      content: `[Unit]\nWants=${RELAY_SOCKET}\n\n[Socket]\nListenStream=\nListenStream=${ENGINE_SOCKET}\n`,
      purpose: `moves the engine to ${ENGINE_SOCKET}`,
    },
    {
      path: swarmd,
      content: `[Service]\nEnvironment=SKEP_DOCKER_HOST=unix://${ENGINE_SOCKET}\n`,
      purpose: "tells swarmd where the engine is",
    },
  ];
}

/** The files that put the commands of {@link LOCAL_BUNDLE} on everyone's PATH. */
export function commandFiles(): readonly MachineFile[] {
  return COMMANDS.map((name) => ({
    path: `/usr/local/bin/${name}`,
    content: `#!/bin/sh\nexec ${LOCAL_BUNDLE}/${BUNDLE_BIN}/${name} "$@"\n`,
    purpose: `puts ${name} on the PATH`,
    isExecutable: true,
  }));
}

/** The unit in `contrib/`, for the program's place on this machine. */
function unitFor({ unit, swarmd, nodeDir }: Machine): string {
  const started = unit.replace(/^ExecStart=\S+/m, () => `ExecStart=${quoted(swarmd)}`);
  if (nodeDir === undefined || SYSTEMD_PATH.includes(nodeDir)) return started;
  const search = [nodeDir, ...SYSTEMD_PATH].join(":");
  return started.replace(
    /^ExecStart=/m,
    () => `Environment=${quoted(`PATH=${search}`)}\nExecStart=`,
  );
}

/**
 * A unit in `contrib/` that runs `program` of the package, for the package's place on this machine. In an argument, `$`
 * begins a variable.
 */
function helperUnit(
  unit: string,
  program: string,
  { node, home }: Pick<Machine, "node" | "home">,
): string {
  const entry = quoted(`${home}/${program}`).replaceAll("$", () => "$$");
  return unit.replace(
    /^ExecStart=\S+((?: --\S+)*) \S+/m,
    (_, flags: string) => `ExecStart=${quoted(node)}${flags} ${entry}`,
  );
}

/** A word for a unit file, in which `%` begins a specifier and spaces end the word. */
function quoted(word: string): string {
  const text = word.replaceAll("%", "%%");
  return /[\s"'\\]/.test(text) ? `"${text.replace(/["\\]/g, "\\$&")}"` : text;
}

/** The group that a {@link GROUP_FILE} of any version names. */
export function groupIn(dropIn: string): string | undefined {
  return /; chgrp ([\w-]+) /.exec(dropIn)?.[1];
}

/**
 * The drop-in that gives the socket to `group`. The socket file may be left from a killed swarmd, and the new one
 * replaces it, so the command waits until the kernel lists a socket with this path. In a unit, `$$` is a dollar sign.
 */
function socketFor(group: string): string {
  const isBound = `grep -q " ${SYSTEM_SOCKET}$$" /proc/net/unix`;
  const change = `until ${isBound}; do kill -0 $$MAINPID || exit; sleep 0.1; done; chgrp ${group} ${SYSTEM_SOCKET}`;
  return `# Everyone in this group controls the machine, as with Docker's socket.\n[Service]\nExecStartPost=/bin/sh -c '${change}'\n`;
}
