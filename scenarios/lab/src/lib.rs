//! A replicated register, and then a Kafka partition. You edit only `stage1.rs` to `stage5.rs`.

#![allow(unused_imports, unused_variables, reason = "the stages start as skeletons")]

pub mod stage1;
pub mod stage2;
pub mod stage3;
pub mod stage4;
pub mod stage5;
#[warn(unused)]
pub mod support;
