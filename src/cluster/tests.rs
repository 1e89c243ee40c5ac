mod forwarding;
mod harness;
mod joining;
mod membership;
mod replication;
mod succession;
mod trust;
mod witness;
