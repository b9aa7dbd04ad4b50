//! A plot as SVG: two axes, points, and lines across.

/// The whole, and the part in which values lie.
const SIZE: (f64, f64) = (760.0, 250.0);
const LEFT: f64 = 60.0;
const RIGHT: f64 = 740.0;
const TOP: f64 = 40.0;
const BOTTOM: f64 = 210.0;
/// Neither axis has more steps.
const STEPS_MAX: f64 = 10.0;

/// A range of values with round marks.
#[derive(Clone, Copy)]
pub struct Axis {
    from: f64,
    to: f64,
    step: f64,
}

/// One that is being drawn. Texts that it is given are markup.
pub struct Plot {
    x: Axis,
    y: Axis,
    drawn: String,
}

impl Axis {
    /// One that holds both ends, with steps of at least `unit`.
    pub fn over(from: f64, to: f64, unit: f64) -> Self {
        let steps =
            (0..).map(|count: i32| unit * [1.0, 2.0, 5.0][count as usize % 3] * 10_f64.powi(count / 3));
        let step = steps
            .take(60)
            .find(|step| (to - from) / step <= STEPS_MAX)
            .unwrap_or(unit);
        let from = (from / step).floor() * step;
        Self {
            from,
            to: ((to / step).ceil() * step).max(from + step),
            step,
        }
    }

    fn marks(self) -> impl Iterator<Item = f64> {
        let all = (0..)
            .map(move |count| ((self.from + self.step * f64::from(count)) * 1000.0).round() / 1000.0 + 0.0);
        all.take_while(move |mark| *mark < self.to + self.step / 2.0)
    }

    fn share(self, value: f64) -> f64 {
        (value - self.from) / (self.to - self.from)
    }
}

impl Plot {
    pub fn new((x, x_name): (Axis, &str), (y, y_name): (Axis, &str)) -> Self {
        let mut plot = Self {
            x,
            y,
            drawn: String::new(),
        };
        for mark in x.marks() {
            let at = plot.across(mark);
            plot.drawn += &format!(
                r#"<text class="x" x="{at:.1}" y="{}">{mark}</text>"#,
                BOTTOM + 16.0
            );
        }
        for mark in y.marks() {
            let at = plot.up(mark);
            plot.drawn += &format!(r#"<path class="grid" d="M{LEFT} {at:.1}H{RIGHT}"/>"#);
            plot.drawn += &format!(r#"<text class="y" x="{}" y="{at:.1}">{mark}</text>"#, LEFT - 10.0);
        }
        plot.drawn += &format!(
            r#"<text x="0" y="12">{y_name}</text><text text-anchor="end" x="{RIGHT}" y="245">{x_name}</text>"#
        );
        plot
    }

    fn across(&self, x: f64) -> f64 {
        LEFT + self.x.share(x) * (RIGHT - LEFT)
    }

    fn up(&self, y: f64) -> f64 {
        BOTTOM - self.y.share(y) * (BOTTOM - TOP)
    }

    /// Points with a line through them, each with what it says when it is pointed at.
    pub fn series(&mut self, class: &str, points: &[(f64, f64, String)]) {
        let places: Vec<_> = points
            .iter()
            .map(|(x, y, says)| (self.across(*x), self.up(*y), says))
            .collect();
        let line: Vec<String> = places.iter().map(|(x, y, _)| format!("{x:.1},{y:.1}")).collect();
        self.drawn += &format!(r#"<g class="{class}"><polyline points="{}"/>"#, line.join(" "));
        for (x, y, says) in places {
            self.drawn += &format!(r#"<circle cx="{x:.1}" cy="{y:.1}" r="3"><title>{says}</title></circle>"#);
        }
        self.drawn += "</g>";
    }

    /// An upright line.
    pub fn moment(&mut self, class: &str, x: f64, says: &str) {
        let at = self.across(x);
        self.drawn += &format!(
            r#"<path class="mark {class}" d="M{at:.1} {}V{BOTTOM}"><title>{says}</title></path>"#,
            TOP - 10.0
        );
    }

    /// A level line with its name.
    pub fn level(&mut self, y: f64, name: &str) {
        let at = self.up(y);
        self.drawn += &format!(r#"<path class="mark" d="M{LEFT} {at:.1}H{RIGHT}"/>"#);
        self.drawn += &format!(
            r#"<text text-anchor="end" x="{RIGHT}" y="{:.1}">{name}</text>"#,
            at - 5.0
        );
    }

    pub fn svg(self, label: &str) -> String {
        format!(
            r#"<svg viewBox="0 0 {} {}" role="img" aria-label="{label}">{}</svg>"#,
            SIZE.0, SIZE.1, self.drawn
        )
    }
}
