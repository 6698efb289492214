//! The `services!` macro, which generates the three state structs of all services and the loops over them.

/// Takes a field name and a type for each service.
macro_rules! services {
    ($($name:ident: $service:ty,)*) => {
        /// Committed state. Cloning is cheap.
        #[derive(Debug, Clone, Default)]
        #[allow(dead_code, reason = "some services keep nothing there")]
        pub(crate) struct Maps {
            $(pub(crate) $name: Arc<<$service as Service>::Map>,)*
        }

        /// The leader's pending changes in the current round.
        #[derive(Debug, Default, Clone)]
        #[allow(dead_code, reason = "some services keep nothing there")]
        pub(crate) struct Next {
            $(pub(crate) $name: <$service as Service>::Next,)*
            /// Builds the part of the value that takes too long for `encode`.
            pub(crate) rest: Option<crate::job::Job>,
        }

        /// In-memory state of this process; not replicated.
        #[derive(Debug, Default)]
        #[allow(dead_code, reason = "some services keep nothing there")]
        pub(crate) struct Live {
            $(pub(crate) $name: <$service as Service>::Live,)*
        }

        impl Maps {
            /// Loads committed or synced state. Returns the names of the services that changed.
            fn refresh(&mut self, live: &mut Live, cx: &mut Cx<'_>) -> Result<Changed, Halt> {
                let mut changed = Vec::new();
                $(if <$service>::refresh(&mut self.$name, &mut live.$name, cx)? {
                    changed.push(<$service>::NAME);
                })*
                Ok(changed)
            }

            /// Returns the version of each service; 0 if it has none.
            pub(crate) fn versions(&self) -> BTreeMap<&'static str, Version> {
                [$((<$service>::NAME, <$service>::version(&self.$name)),)*].into()
            }
        }

        impl LocalContext<'_> {
            fn after_refresh(&mut self, changed: &Changed) -> Result<(), Halt> {
                $(<$service>::after_refresh(self, changed)?;)*
                Ok(())
            }

            fn quorum_formed(&mut self, quorum: &QuorumView) {
                $(<$service>::quorum_formed(self, quorum);)*
            }

            fn tick(&mut self) {
                $(<$service>::tick(self);)*
            }

            fn handle_peer_message(&mut self, from: &AddrVec, message: &Message) -> bool {
                $(<$service>::handle_peer_message(self, from, message) ||)* false
            }
        }

        impl Round<'_> {
            fn upkeep(&mut self) -> Result<(), Halt> {
                $(osd::restore::guard(self, <$service>::upkeep).transpose()?;)*
                Ok(())
            }

            fn encode(&mut self, value: &mut Transaction) -> Result<(), Halt> {
                $(<$service>::encode(self, value)?;)*
                Ok(())
            }

            /// Returns the health checks of each service.
            fn checks(&self) -> BTreeMap<&'static str, HealthCheckMap> {
                [$((<$service>::NAME, <$service>::health_checks(self)),)*].into()
            }
        }

        pub(crate) fn handlers() -> impl Iterator<Item = &'static Handler> {
            [$(<$service>::MESSAGES,)*].into_iter().flatten()
        }

        pub(crate) fn commands() -> impl Iterator<Item = &'static Command> {
            [$(<$service>::COMMANDS,)*].into_iter().flatten().copied().flatten()
        }

        /// Returns every topic, with the name of its service.
        pub(crate) fn topics() -> impl Iterator<Item = (&'static str, &'static Topic)> {
            [$((<$service>::NAME, <$service>::TOPICS),)*]
                .into_iter()
                .flat_map(|(name, topics)| topics.iter().map(move |topic| (name, topic)))
        }
    };
}
