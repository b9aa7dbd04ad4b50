//! A broker restarts without the checkpoints of its transaction indexes, as it does on a directory that Kafka wrote.

use std::path::Path;

use host::Disk;

use crate::message::NodeId;
use crate::plan::Fault;

use super::World;

impl World {
    pub(super) fn lose_checkpoints(&mut self, broker: i32, fault: Fault) -> Option<String> {
        self.kill(NodeId::Broker(broker), fault.duration).then_some(())?;
        let data = Path::new("/data");
        for disk in &self.disks[&broker] {
            for log in disk.list(data).unwrap_or_default() {
                // Most logs have no such file.
                drop(disk.remove_file(&data.join(log.name).join("txnindex-checkpoint")));
            }
        }
        Some(format!(
            "broker {broker} is killed and loses its transaction index checkpoints"
        ))
    }
}
