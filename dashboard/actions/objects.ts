import { namesText } from "../../lib/counted.ts";
import { containerSpecs } from "../../contract/views/containers.ts";
import { withReplaced } from "../../client/calls/edit-service.ts";
import { usesObject } from "../../contract/views/inventory.ts";
import { siteSecrets, withSiteSecrets } from "../../contract/sites/site-secrets.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { serviceName, type Swarm } from "../../contract/views/swarm.ts";
import { SHARED_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Network, SecretOrConfig } from "../../contract/api/types.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { plainText } from "../core/text.ts";
import { swarmLine, type Action, type ActionWork, type Field } from "./action.ts";
import { edit } from "./service.ts";
import { send } from "../../client/api.ts";
import type { BodyOf } from "../../contract/routes/table.ts";

export type ObjectKind = "secret" | "config";

const CONTENT: Field = { name: "content", label: "Content", kind: "content" };

function labelsOf(ownLabel: string): Readonly<Record<string, string>> {
  const [key = "", ...value] = ownLabel.split("=");
  return key === "" ? {} : { [key]: value.join("=") };
}

/** Whether an object is the user's to change, and not only shared with them. */
function isOwn(labels: Network["Labels"], ownLabel: string): boolean {
  const forms = Object.entries(labels ?? {}).flatMap(([key, value]) => [key, `${key}=${value}`]);
  return ownLabel === "" || forms.includes(ownLabel);
}

function createLine(kind: string, ownLabel: string, ...rest: readonly string[]): string {
  // The API adds a team's label itself.
  const isNeeded = ownLabel !== "" && !ownLabel.startsWith(`${TEAM_LABEL}=`);
  return swarmLine(`${kind} create`, ...(isNeeded ? ["--label", ownLabel] : []), ...rest);
}

async function create(
  kind: ObjectKind,
  spec: BodyOf<"POST /secrets/create">,
  { api, ownLabel }: ActionWork,
): Promise<string> {
  const body = { ...spec, Labels: { ...labelsOf(ownLabel), ...spec.Labels } };
  return (await send(api, `POST /${kind}s/create`, { body })).ID;
}

export function createObject(kind: ObjectKind): Action {
  return {
    label: `New ${kind}`,
    title: `Create a ${kind}`,
    needs: `POST /${kind}s/create`,
    fields: [{ name: "name", label: "Name" }, CONTENT],
    command: (values, ownLabel) => createLine(kind, ownLabel, values("name") || "NAME", "FILE"),
    run: (values, work) => create(kind, { Name: values("name"), Data: values("content") }, work),
  };
}

/** The update that replaces a service's references to `old` with `name`. */
function updateLine(kind: ObjectKind, service: Service, old: SecretOrConfig, name: string): string {
  const all = containerSpecs(service.Spec)
    .flatMap(({ Secrets = [], Configs = [] }) => [
      ...Secrets.filter(({ SecretID }) => SecretID === old.ID),
      ...Configs.filter(({ ConfigID }) => ConfigID === old.ID),
    ])
    .flatMap(({ File }) => File ?? []);
  const files = all.filter((file) => file === all.find(({ Name }) => Name === file.Name));
  const added = files.flatMap(({ Name, UID, GID, Mode }) => [
    `--${kind}-add`,
    `source=${name},target=${Name},uid=${UID || 0},gid=${GID || 0},mode=0${Mode.toString(8)}`,
  ]);
  const labels = siteSecrets(service.Spec)
    .filter(([, one]) => kind === "secret" && one === old.Spec.Name)
    .flatMap(([label]) => ["--label-add", `${label}=${name}`]);
  const removed = all.length === 0 && labels.length > 0 ? [] : [`--${kind}-rm`, old.Spec.Name];
  return swarmLine("service update", ...removed, ...added, ...labels, serviceName(service));
}

/** Secrets and configs are immutable, so their services get a new one. */
function rotate(kind: ObjectKind, old: SecretOrConfig, users: readonly Service[]): Action {
  const [, stem = "", version = "1"] = /^(.*?)(?:_v(\d+))?$/.exec(old.Spec.Name) ?? [];
  const { Data = "" } = old.Spec;
  const stacks = [...new Set(users.map(stackOf))].filter((stack) => stack !== "");
  const labels = Object.entries(old.Spec.Labels ?? {}).filter(
    ([key]) => [TEAM_LABEL, SHARED_LABEL].includes(key) || !key.startsWith("skep."),
  );
  return {
    label: "Rotate",
    title: `Rotate ${kind} ${old.Spec.Name}`,
    needs: `POST /${kind}s/create`,
    fields: [
      { name: "name", label: "New name", value: `${stem}_v${Number(version) + 1}` },
      { ...CONTENT, value: plainText(Data) === undefined ? "" : Data },
    ],
    affects: [
      `A rolling update gives the new ${kind} to ${namesText(users.map(serviceName))}, at the same path.`,
      `The old ${kind} stays for rollbacks until you remove it.`,
      ...stacks.map(
        (stack) =>
          `The editor keeps it in stack ${stack}, but a deployment from your own files returns to what they say.`,
      ),
    ],
    command: (values, ownLabel) =>
      [
        createLine(kind, ownLabel, values("name"), "FILE"),
        ...users.map((service) => updateLine(kind, service, old, values("name"))),
      ].join("\n"),
    async run(values, work) {
      const Name = values("name");
      const Labels = Object.fromEntries(labels);
      const ID = await create(kind, { ...old.Spec, Name, Labels, Data: values("content") }, work);
      const renamed = (name: string): string =>
        kind === "secret" && name === old.Spec.Name ? Name : name;
      const left: string[] = [];
      for (const service of users)
        await edit(service, work, (spec) =>
          withReplaced(withSiteSecrets(spec, renamed), old.ID, { ID, Name }),
        ).catch((error: unknown) => left.push(`${serviceName(service)} (${messageOf(error)})`));
      const text = `${Name} was created, but these services still have the old ${kind}: ${left.join(", ")}`;
      if (left.length > 0) throw new SwarmError("aborted", text);
    },
  };
}

/** The actions for a secret or config: one that is in use cannot be removed, and one that is only shared has none. */
export function objectActions(
  kind: ObjectKind,
  object: SecretOrConfig,
  { services }: Swarm,
  ownLabel: string,
): readonly Action[] {
  if (!isOwn(object.Spec.Labels, ownLabel)) return [];
  const users = services.filter((service) => usesObject(service, kind, object));
  if (users.length > 0) return object.Spec.Driver ? [] : [rotate(kind, object, users)];
  const remove: Action = {
    label: "Remove",
    title: `Remove ${kind} ${object.Spec.Name}`,
    needs: `DELETE /${kind}s/:id`,
    isDestructive: true,
    affects: [
      "Its content is deleted. No service uses it, but a rollback to a revision that did will fail.",
    ],
    command: () => swarmLine(`${kind} rm`, object.Spec.Name),
    run: (_, { api }) => send(api, `DELETE /${kind}s/:id`, { id: object.ID }),
  };
  return [remove];
}

export const CREATE_NETWORK: Action = {
  label: "New network",
  title: "Create an overlay network",
  needs: "POST /networks/create",
  fields: [
    { name: "name", label: "Name" },
    {
      name: "subnet",
      label: "Subnet",
      hint: "Empty for one from the address pool",
      isOptional: true,
    },
    { name: "attachable", label: "Containers outside the swarm may attach", kind: "check" },
    { name: "encrypted", label: "Encrypt its traffic", kind: "check" },
  ],
  command: (values, ownLabel) =>
    createLine(
      "network",
      ownLabel,
      ...(values("subnet") ? ["--subnet", values("subnet")] : []),
      ...(values("attachable") ? ["--attachable"] : []),
      ...(values("encrypted") ? ["--opt", "encrypted"] : []),
      values("name") || "NAME",
    ),
  run: (values, { api, ownLabel }) => {
    const body = {
      Name: values("name"),
      Driver: "overlay",
      Labels: labelsOf(ownLabel),
      Attachable: values("attachable") !== "",
      Options: values("encrypted") ? { encrypted: "" } : {},
      IPAM: { Config: values("subnet") ? [{ Subnet: values("subnet") }] : [] },
    };
    return send(api, "POST /networks/create", { body });
  },
};

/** The actions for a network. Ingress has none, nor has a network that is only shared with the user. */
export function networkActions(
  { Id, Name, Ingress, Labels }: Network,
  ownLabel: string,
): readonly Action[] {
  if (Ingress || !isOwn(Labels, ownLabel)) return [];
  const remove: Action = {
    label: "Remove",
    title: `Remove network ${Name}`,
    needs: "DELETE /networks/:id",
    isDestructive: true,
    affects: ["Its subnets are released. A network that is in use cannot be removed."],
    command: () => swarmLine("network rm", Name),
    run: (_, { api }) => send(api, "DELETE /networks/:id", { id: Id }),
  };
  return [remove];
}
