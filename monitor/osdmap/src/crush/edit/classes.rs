//! Device classes.

use super::EditError;
use crate::crush::CrushMap;

impl CrushMap {
    /// Sets the class of one device (`osd crush set-device-class`), which need not be in the hierarchy. Returns
    /// `false` if it already has that class.
    ///
    /// # Errors
    /// [`EditError::HasClass`] if it has another class.
    pub fn set_device_class(&mut self, device: i32, class: &str) -> Result<bool, EditError> {
        if device < 0 {
            return Err(EditError::WrongKind(device));
        }
        self.names.entry(device).or_insert_with(|| format!("osd.{device}"));
        self.max_devices = self.max_devices.max(device.saturating_add(1));
        match self.class_of(device) {
            Some(has) if has == class => return Ok(false),
            Some(has) => {
                return Err(EditError::HasClass { device, has: has.into(), wanted: class.into() });
            }
            None => {}
        }
        let id = self.create_class(class);
        self.item_classes.insert(device, id);
        self.rebuild_shadows()?;
        Ok(true)
    }

    /// Clears the class of one device (`osd crush rm-device-class`). Returns `false` if it has none.
    ///
    /// # Errors
    /// [`EditError`] if the shadow trees cannot be rebuilt.
    pub fn remove_device_class(&mut self, device: i32) -> Result<bool, EditError> {
        if self.class_of(device).is_none() {
            return Ok(false);
        }
        self.item_classes.remove(&device);
        self.rebuild_shadows()?;
        Ok(true)
    }

    /// Returns the device class of an item.
    #[must_use]
    pub fn class_of(&self, item: i32) -> Option<&str> {
        self.class_names.get(self.item_classes.get(&item)?).map(String::as_str)
    }

    /// Returns the ID of a class, creating it if needed (`osd crush class create`). The next edit removes it again
    /// unless a device has it.
    pub fn create_class(&mut self, class: &str) -> i32 {
        self.class_named(class).unwrap_or_else(|| {
            // If the highest ID is the maximum, use the first free one.
            let after_last = self.class_names.keys().next_back().map_or(Some(0), |last| last.checked_add(1));
            let free = || (0..i32::MAX).find(|id| !self.class_names.contains_key(id)).unwrap_or_default();
            let id = after_last.filter(|id| *id >= 0).unwrap_or_else(free);
            self.class_names.insert(id, class.into());
            id
        })
    }

    /// Clears a class on its devices and removes it (`osd crush class rm`).
    ///
    /// # Errors
    /// [`EditError::ClassInUse`] if rules start from its shadows.
    pub fn remove_class(&mut self, class: &str) -> Result<(), EditError> {
        let id = self.class_named(class).ok_or_else(|| EditError::NoClass(class.into()))?;
        let rules = self.rules_by_class(id);
        if !rules.is_empty() {
            let names = rules.iter().filter_map(|rule| self.rule_names.get(rule));
            let rules = names.map(|name| format!("'{name}'")).collect::<Vec<_>>().join(",");
            return Err(EditError::ClassInUse { class: class.into(), rules });
        }
        let of_class = self.item_classes.range(0..).filter(|(_, have)| **have == id);
        let devices: Vec<i32> = of_class.map(|(device, _)| *device).collect();
        for device in &devices {
            self.remove_device_class(*device)?;
        }
        self.class_names.remove(&id);
        Ok(())
    }

    /// Renames a class and its shadows (`osd crush class rename`).
    ///
    /// # Errors
    /// [`EditError::NoClass`] if it does not exist, [`EditError::NameTaken`] if another class has the new name.
    pub fn rename_class(&mut self, from: &str, to: &str) -> Result<(), EditError> {
        let id = self.class_named(from).ok_or_else(|| EditError::NoClass(from.into()))?;
        if self.class_named(to).is_some() {
            return Err(EditError::NameTaken(to.into()));
        }
        for shadow in self.item_classes.range(..0).filter(|(_, class)| **class == id).map(|(item, _)| item) {
            if let Some(name) = self.names.get_mut(shadow)
                && let Some((bucket, _)) = name.split_once('~')
            {
                *name = format!("{bucket}~{to}");
            }
        }
        self.class_names.insert(id, to.into());
        Ok(())
    }

    /// Returns the IDs of the rules that start from a shadow of a class.
    #[must_use]
    pub fn rules_by_class(&self, class: i32) -> Vec<i32> {
        let is_of_class = |item: i32| {
            let mut shadows = self.shadows.values().filter_map(|shadows| shadows.get(&class));
            shadows.any(|shadow| *shadow == item)
        };
        let rules = self.rules.iter().enumerate().filter_map(|(id, rule)| Some((id as i32, rule.as_ref()?)));
        rules.filter(|(_, rule)| rule.take_roots().any(is_of_class)).map(|(id, _)| id).collect()
    }
}
