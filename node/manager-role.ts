import type { BootstrapObject } from "../manager/control/bootstrap.ts";
import { Manager, type ManagerModules, type ManagerOptions } from "../manager/manager.ts";
import { readBackupPassphrase } from "./backup-passphrase.ts";
import type { Disk } from "./disk.ts";
import type { SwarmdOptions } from "./options.ts";
import {
  leaveRaft,
  openRaftMember,
  resignFromRaft,
  type RaftMemberModules,
} from "./raft-member.ts";
import type { SavedMembership, StateDir } from "./state-dir.ts";
import { splitHostPort } from "../lib/host-port.ts";

export interface ManagerRoleModules
  extends
    RaftMemberModules,
    Pick<ManagerModules, "csiPlugins" | "tracer" | "lockCertificate" | "proveBackup"> {
  readonly state: StateDir;
  readonly disk: Disk;
  readonly options: Pick<SwarmdOptions, "backups">;
  /** Starts a new cluster from this manager's state. Returns immediately. */
  readonly beginAnew: () => void;
  readonly accessPort?: ManagerModules["own"]["accessPort"];
  readonly stateBackup?: ManagerModules["own"]["stateBackup"];
  readonly version: string;
}

export interface ManagerRoleStart extends Pick<ManagerOptions, "nodeGraceMs"> {
  readonly saved: SavedMembership;
  /** Managers to ask for admission to the Raft group, `host:port` each. */
  readonly managers: readonly string[];
  /** Unlocks the Raft directory; null when it is not locked. */
  readonly unlockKey: Uint8Array | null;
  /** The initial objects of a new cluster, whose first manager needs no admission. */
  readonly bootstrap: readonly BootstrapObject[] | undefined;
  /** See `RaftOptions.peerHosts`. */
  readonly peerHosts?: Readonly<Record<string, string>> | undefined;
  /** Multiplies the timeouts that detect failed nodes and a failed leader. */
  readonly timeoutFactor: number;
}

export class ManagerRole {
  readonly manager: Manager;
  /** The membership with the ports that are in use. */
  readonly saved: SavedMembership;
  readonly #modules: ManagerRoleModules;
  #closing: Promise<void> | undefined;

  private constructor(manager: Manager, saved: SavedMembership, modules: ManagerRoleModules) {
    this.manager = manager;
    this.#modules = modules;
    const port = saved.advertise.port || manager.port;
    this.saved = {
      ...saved,
      listen: { ...saved.listen, port: manager.port },
      advertise: { ...saved.advertise, port },
      raftPort: splitHostPort(manager.raft.addr).port,
      managers: saved.managers.length > 0 ? saved.managers : [manager.controlAddr],
    };
  }

  /** Listens, and starts or joins the Raft group, or rejoins it as the member of earlier runs. */
  static async open(
    start: ManagerRoleStart,
    modules: ManagerRoleModules,
    signal: AbortSignal,
  ): Promise<ManagerRole> {
    const { saved, managers, bootstrap, unlockKey, nodeGraceMs, timeoutFactor, peerHosts } = start;
    const { nodeId, clusterId, listen, advertise, raftPort } = saved;
    const files = {
      auditPath: modules.state.join("audit.log"),
      changesPath: modules.state.join("changes"),
    };
    const options = { nodeId, clusterId, listen, advertise, ...files };
    const manager = await Manager.open(
      { ...options, nodeGraceMs, timeoutFactor, ...(bootstrap ? { bootstrap } : {}) },
      {
        ...modules,
        backupPassphrase: () => readBackupPassphrase(modules.options.backups?.passphraseFile),
        own: { ...modules, disk: () => modules.disk.report() },
        openRaft: (stateMachine, controlAddr) =>
          openRaftMember(
            {
              dir: modules.state.join("raft"),
              reserveFile: modules.state.reserveFile,
              nodeId,
              clusterId,
              listenHost: listen.host,
              advertiseHost: advertise.host,
              port: raftPort,
              controlAddr,
              unlockKey,
              timeoutFactor,
              peerHosts,
              joinThrough: bootstrap ? null : managers.filter((addr) => addr !== controlAddr),
            },
            modules,
            stateMachine,
            signal,
          ),
      },
    );
    return new ManagerRole(manager, saved, modules);
  }

  /** Runs the manager until the role is closed. Throws if the manager fails. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await this.manager.run(signal);
    } catch (error) {
      if (!this.#closing) throw error;
    }
  }

  /**
   * Resolves when this manager was removed from the group or has lost log entries that it had acknowledged, or when the
   * role is closed.
   */
  async unfit(signal: AbortSignal): Promise<void> {
    try {
      for await (const status of this.manager.raft.watchStatus(signal))
        if (status.removed || status.hasLostEntries) return;
    } catch (error) {
      if (!this.#closing) throw error;
    }
  }

  /** Takes this manager out of the Raft group, as {@link leaveRaft} does. */
  leaveGroup(signal: AbortSignal): Promise<boolean> {
    return leaveRaft(this.manager, this.#modules, signal);
  }

  /** Resolves once the leader has removed this member, for which the other managers need a quorum. */
  resign(signal: AbortSignal): Promise<void> {
    return resignFromRaft(this.manager, this.#modules, signal);
  }

  /** Hands leadership over and stops. */
  close(): Promise<void> {
    this.#closing ??= this.manager.stop();
    return this.#closing;
  }
}
