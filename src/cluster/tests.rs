mod forwarding;
mod harness;
mod joining;
mod membership;
mod replication;
mod trust;
mod witness;
