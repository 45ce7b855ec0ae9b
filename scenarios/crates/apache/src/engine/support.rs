//! The features of scenarios that the Apache engine cannot run.

use cluster::Cluster;
use scenario::plan::Plan;

use crate::error::LaunchError;

pub fn check(plan: &Plan, _: &Cluster) -> Result<(), LaunchError> {
    if plan.is_faithful() {
        Ok(())
    } else {
        Err(LaunchError::new("the Apache engine does not support injected bugs", ""))
    }
}
