/** The words by which `Swarm.Error` says that the leader has no record of the node. */
export const NOT_A_MEMBER = "is not a member of this swarm";
