/** Random histories that have shown a fault. Each depends on its exact times. */
import type { AnyStep, play } from "./explore.ts";

interface Found {
  readonly setup: Parameters<typeof play>[0];
  readonly steps: readonly (readonly [
    name: AnyStep["name"],
    pick: number,
    lastsMs: number,
    pauseMs: number,
  ])[];
}

export const FOUND: Record<string, Found> = {
  "a database first writes a file of the project when an update stops it": {
    setup: {
      shape: "database that saves when it stops",
      policy: "wait",
      way: "swarm up",
      mount: "file of the project",
      constraint: "",
      seed: 986160429,
    },
    steps: [["restart with --force", 1, 2000, 30000]],
  },
  "a machine leaves before it has listed a new volume, and joins again": {
    setup: {
      shape: "database",
      policy: "wait",
      way: "the API",
      mount: "volume for each slot",
      constraint: "node.role==worker",
      seed: 1506448447,
    },
    steps: [["leave, and join again", 52, 70000, 1500]],
  },
  "a machine is switched off while its node stores that a database has stopped": {
    setup: {
      shape: "database that saves when it stops",
      policy: "wait",
      way: "swarm up",
      mount: "volume of the image",
      constraint: "node.role==worker",
      seed: 1640494245,
    },
    steps: [
      ["a node loses power", 21, 2000, 30000],
      ["leave, and join again", 11, 70000, 6000],
    ],
  },
  "a node returns with a task that was given up in an update, and gets its successor": {
    setup: {
      shape: "database",
      policy: "wait",
      way: "swarm up",
      mount: "volume of the image",
      constraint: "",
      seed: 1518266421,
    },
    steps: [
      ["node rm without power, and join again", 21, 2000, 30000],
      ["restart with --force", 58, 70000, 1500],
      ["a node is silent", 1, 70000, 12000],
      ["a node is silent", 1, 25000, 500],
      ["a node is silent", 11, 10000, 3000],
      ["the leader steps down", 42, 40000, 500],
    ],
  },
  "the leader steps down while it makes the proxy's temporary certificate": {
    setup: { shape: "project", policy: "wait", seed: 294157916 },
    steps: [["the leader steps down", 0, 40000, 30000]],
  },
  "a replica crashes after a failed migration, and the others are from an unfinished restart": {
    setup: {
      shape: "web application with a migration and a worker",
      policy: "start-empty",
      seed: 1571291962,
    },
    steps: [
      ["restart with --force", 0, 40000, 3000],
      ["a task crashes", 0, 40000, 12000],
      ["update with a failing migration", 0, 40000, 30000],
      ["preemption", 34, 40000, 30000],
      ["a task crashes", 27, 40000, 30000],
    ],
  },
  "a service is renamed to the name of one that was left over, and that wrote to the same volume": {
    setup: { shape: "project", policy: "wait", seed: 933097368 },
    steps: [
      ["scale", 0, 40000, 30000],
      ["rename a service", 41, 40000, 30000],
      ["rename a service", 46, 40000, 30000],
      ["rename a service", 0, 40000, 30000],
    ],
  },
  "a task is planned just as the loss of its volume is recorded": {
    setup: { shape: "database with two volumes", policy: "wait", seed: 827015689 },
    steps: [
      ["a node loses power and is evicted", 20, 10000, 30000],
      ["the leader is killed", 45, 25000, 500],
      ["move", 42, 25000, 6000],
      ["a worker is put back to a snapshot", 17, 10000, 30000],
      ["swarm backup state restore", 21, 2000, 20],
      ["swarm backup state restore", 21, 10000, 1500],
    ],
  },
  "a node has a task that the restored state has not assigned yet": {
    setup: { shape: "database with two volumes", policy: "start-empty", seed: 1729646769 },
    steps: [
      ["move", 9, 2000, 30000],
      ["reboot", 6, 2000, 6000],
      ["volume prune", 12, 25000, 20],
      ["move", 19, 25000, 20],
      ["volume prune", 39, 25000, 20],
      ["the leader steps down", 35, 2000, 6000],
      ["move", 18, 2000, 1500],
      ["volume prune", 12, 25000, 30000],
      ["swarm backup state restore", 19, 70000, 6000],
      ["move", 26, 70000, 500],
    ],
  },
  "a service grows before the disks have said where its replicas are": {
    setup: { shape: "quorum of three", policy: "wait", seed: 1421170938 },
    steps: [
      ["move", 34, 10000, 30000],
      ["drain", 1, 25000, 3000],
      ["volume prune", 40, 2000, 30000],
      ["update", 55, 70000, 500],
      ["swarm backup state restore", 30, 25000, 12000],
      ["scale", 23, 10000, 12000],
    ],
  },
  "a replica has moved at a lower version than that of the backup": {
    setup: {
      shape: "web application with a migration and a worker",
      policy: "wait",
      seed: 8014537,
    },
    steps: [
      ["move", 54, 70000, 12000],
      ["scale", 52, 10000, 6000],
      ["swarm backup state restore on a new machine", 58, 40000, 30000],
      ["the manager is put back to a snapshot", 6, 25000, 1500],
      ["update", 11, 10000, 6000],
      ["move", 46, 25000, 500],
      ["swarm backup state restore on a new machine", 20, 2000, 500],
      ["drain", 26, 70000, 500],
      ["swarm backup state restore on a new machine", 2, 70000, 20],
      ["a worker is put back to a snapshot", 35, 70000, 20],
    ],
  },
  "a later snapshot is put back after an earlier one": {
    setup: {
      shape: "web application with a migration and a worker",
      policy: "start-empty",
      seed: 596445520,
    },
    steps: [
      ["the manager is put back to a snapshot", 25, 2000, 3000],
      ["move", 3, 40000, 20],
      ["move", 17, 10000, 1500],
      ["the manager is put back to a snapshot", 46, 25000, 12000],
      ["the manager is put back to a snapshot", 25, 2000, 3000],
      ["volume prune", 59, 2000, 1500],
    ],
  },
  "a drain is taken back while an update holds its slot back": {
    setup: { shape: "application behind a proxy sidecar", policy: "start-empty", seed: 807791741 },
    steps: [
      ["a node loses power", 0, 70000, 3000],
      ["update", 0, 40000, 12000],
      ["drain", 0, 40000, 1500],
      ["update", 0, 40000, 30000],
      ["update", 0, 40000, 1500],
      ["the leader steps down", 0, 40000, 12000],
      ["scale", 0, 40000, 1500],
      ["update", 0, 40000, 500],
    ],
  },
  "a replaced task on a node that was silent outlasts its successor": {
    setup: { shape: "quorum of three", policy: "start-empty", seed: 175842278 },
    steps: [
      ["a node is silent", 49, 40000, 30000],
      ["update", 0, 40000, 6000],
      ["update", 0, 40000, 30000],
    ],
  },
  "a replica saves when a scale-down stops it, after its slot has got a task on another node": {
    setup: {
      shape: "database that saves when it stops",
      policy: "wait",
      way: "swarm service create",
      mount: "anonymous volume",
      constraint: "node.role==worker",
      seed: 211768925,
    },
    steps: [
      ["restart of swarmd", 0, 40000, 3000],
      ["node drain", 0, 40000, 1500],
      ["scale", 0, 40000, 30000],
      ["scale", 0, 40000, 30000],
      ["a task crashes", 0, 40000, 30000],
    ],
  },
  "the leader fails between reading a set as archives and verifying it": {
    setup: { shape: "services with backups", policy: "start-empty", seed: 208147161 },
    steps: [
      ["a task crashes", 17, 40000, 12000],
      ["backup recover", 1, 40000, 12000],
      ["the leader's disk is full", 0, 25000, 30000],
      ["backup commands hang", 0, 40000, 30000],
    ],
  },
};
