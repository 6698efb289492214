//! The `lrc` plugin: locally repairable codes, which apply layers of other codes to subsets of the chunks. A profile has
//! either `k`, `m` and `l`, or `mapping` and `layers`.

use mon_osdmap::crush::ChooseStep;
use mon_types::release::Release;
use serde_json::Value;

use super::code::{Code, Placement, chunks_max, require};
use super::profile::{Profile, parse_json};
use crate::service::request::{Errno, Failure};

/// The plugin's own error numbers.
#[derive(Clone, Copy)]
enum Error {
    NotArray = 4096,
    LayerMap = 4099,
    NoLayers = 4101,
    Json = 4102,
    NoMapping = 4103,
    MappingSize = 4104,
    LayerProfile = 4107,
    EmptyLayers = 4108,
    StepOperation = 4109,
    StepType = 4110,
    StepCount = 4111,
    Incomplete = 4112,
    Generated = 4113,
    GroupSize = 4114,
    DataPerGroup = 4115,
}

impl Error {
    fn with(self, text: impl Into<String>) -> Failure {
        Failure::refused(Errno::Plugin(self as u16), text)
    }
}

/// The stored value of `k`, `m` and `l` in a profile with explicit layers.
const UNSET: i64 = -1;

pub(super) fn load(release: Release, profile: &mut Profile) -> Result<Code, Failure> {
    let parsed = ["k", "m", "l"].map(|key| profile.int(key, UNSET));
    let [k, m, l] = parsed.each_ref().map(|number| *number.as_ref().unwrap_or(&UNSET));
    if [k, m, l] == [UNSET; 3] {
        parsed.into_iter().try_for_each(|number| number.map(drop))?;
        return load_explicit_layers(release, profile);
    }
    if [k, m, l].contains(&UNSET) {
        return Err(
            Error::Incomplete.with(format!("All of k, m, l must be set or none of them in {profile}"))
        );
    }
    load_kml(release, profile, k, m, l)
}

/// Builds a global k+m code with a local parity chunk for every `l` of its chunks.
fn load_kml(release: Release, profile: &Profile, k: i64, m: i64, l: i64) -> Result<Code, Failure> {
    if let Some(key) = ["mapping", "layers", "crush-steps"].into_iter().find(|key| profile.get(key).is_some())
    {
        return Err(
            Error::Generated.with(format!("{key} cannot be set together with k, m and l in {profile}"))
        );
    }
    if l <= 0 || k + m <= 0 || (k + m) % l != 0 {
        return Err(Error::GroupSize.with(format!("k + m must be a multiple of l in {profile}")));
    }
    let groups = (k + m) / l;
    if k % groups != 0 {
        return Err(Error::DataPerGroup.with(format!("k must be a multiple of (k + m) / l in {profile}")));
    }
    let global = load_layer(release, Profile::default(), k, m)?;
    load_layer(release, Profile::default(), l, 1)?;
    let domain = profile.get("crush-failure-domain").filter(|name| !name.is_empty()).unwrap_or("host");
    let steps = match profile.get("crush-locality").filter(|name| !name.is_empty()) {
        Some(locality) => vec![step(false, locality, groups as i32), step(true, domain, l as i32 + 1)],
        None => vec![step(true, domain, 0)],
    };
    combine(release, &global, k, k + m + groups, steps)
}

fn load_explicit_layers(release: Release, profile: &Profile) -> Result<Code, Failure> {
    let steps = match profile.get("crush-steps") {
        Some(text) => parse_arrays("crush-steps", text)?
            .iter()
            .map(|step| parse_step(step))
            .collect::<Result<_, _>>()?,
        // The plugin does not read crush-failure-domain in this form of a profile.
        None => vec![step(true, "host", 0)],
    };
    let missing = |error: Error, key: &str| error.with(format!("could not find '{key}' in {profile}"));
    let text = profile.get("layers").ok_or_else(|| missing(Error::NoLayers, "layers"))?;
    let layers = parse_arrays("layers", text)?;
    let layers = layers.iter().filter(|layer| !layer.is_empty()).map(|layer| parse_layer(release, layer));
    let layers = layers.collect::<Result<Vec<_>, _>>()?;
    let mapping = profile.get("mapping").ok_or_else(|| missing(Error::NoMapping, "mapping"))?;
    let (_, first) = layers.first().ok_or_else(|| Error::EmptyLayers.with("layers must not be empty"))?;
    if let Some((map, _)) = layers.iter().find(|(map, _)| map.len() != mapping.len()) {
        return Err(Error::MappingSize.with(format!("layer '{map}' must be as long as mapping '{mapping}'")));
    }
    combine(release, first, count(mapping, 'D'), mapping.len() as i64, steps)
}

/// Builds the overall code. Its first layer determines the chunk size.
fn combine(
    release: Release,
    first: &Code,
    data: i64,
    all: i64,
    steps: Vec<ChooseStep>,
) -> Result<Code, Failure> {
    require(0 < data && data < all, || "mapping must have data chunks ('D') and coding chunks ('_')".into())?;
    let most = chunks_max(release);
    require(all <= most, || format!("the code has {all} chunks, and must have at most {most}"))?;
    Ok(Code {
        divisor: first.divisor,
        placement: Placement { steps: Some(steps), ..Placement::default() },
        ..Code::new(release, data, all - data, first.alignment)?
    })
}

/// Parses a JSON array of arrays.
fn parse_arrays(key: &str, text: &str) -> Result<Vec<Vec<Value>>, Failure> {
    let json =
        parse_json(text).map_err(|why| Error::Json.with(format!("failed to parse {key}='{text}': {why}")))?;
    serde_json::from_value(json)
        .map_err(|_| Error::NotArray.with(format!("{key}='{text}' must be a JSON array of arrays")))
}

/// Parses `["DDc_", PROFILE]` into the map of chunks and the layer's code.
fn parse_layer(release: Release, layer: &[Value]) -> Result<(&str, Code), Failure> {
    let map = layer.first().and_then(Value::as_str);
    let map = map.ok_or_else(|| Error::LayerMap.with("the first element of a layer must be a string"))?;
    let profile = match layer.get(1) {
        None => Profile::default(),
        Some(Value::String(text)) => Profile::parse(text)?,
        Some(Value::Object(object)) => Profile::from_json(object)?,
        Some(_) => {
            let text = format!("the second element of layer '{map}' must be a string or an object");
            return Err(Error::LayerProfile.with(text));
        }
    };
    Ok((map, load_layer(release, profile, count(map, 'D'), count(map, 'c'))?))
}

fn load_layer(release: Release, mut profile: Profile, k: i64, m: i64) -> Result<Code, Failure> {
    profile.or_insert("k", k);
    profile.or_insert("m", m);
    profile.or_insert("plugin", if release >= Release::Tentacle { "isa" } else { "jerasure" });
    profile.or_insert("technique", "reed_sol_van");
    Code::load_layer(release, &mut profile)
}

/// Parses `["choose", "rack", 2]`.
fn parse_step(elements: &[Value]) -> Result<ChooseStep, Failure> {
    let wrong =
        |error: Error| error.with("each element of crush-steps must be [\"OPERATION\", \"TYPE\", COUNT]");
    let text =
        |at: usize, error| elements.get(at).map_or(Some(""), Value::as_str).ok_or_else(|| wrong(error));
    let (operation, bucket_type) = (text(0, Error::StepOperation)?, text(1, Error::StepType)?);
    let count = elements.get(2).map_or(Some(0), Value::as_i64).and_then(|count| i32::try_from(count).ok());
    Ok(step(operation == "chooseleaf", bucket_type, count.ok_or_else(|| wrong(Error::StepCount))?))
}

fn step(to_leaf: bool, bucket_type: &str, count: i32) -> ChooseStep {
    ChooseStep { to_leaf, bucket_type: bucket_type.to_owned(), count }
}

fn count(map: &str, kind: char) -> i64 {
    map.matches(kind).count() as i64
}
